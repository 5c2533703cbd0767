/** Japanese messages about application containers. */
export const application = {
  'application.noQuotaToGoBack':
    '更新に失敗するとデータのコピーが残りますが、クォータに空きがないため、CT {0} は更新しませんでした。--keep-data 0 を指定すると、そのデータは破棄されます: {1}',
  'application.settingsTooLarge':
    'イメージのコマンドと環境変数が {0} KiB を超えています。これらのデータをファイルとして持つイメージを作成してください。',
  'application.settingsDamaged':
    'イメージの設定 (oci-config) が破損しています。イメージを更新するか、コンテナをリストアしてください。',
  'application.unknownUser':
    'ユーザーまたはグループ {0} はコンテナ内に存在しません。オプション run-as で別のものを指定してください。',
  'application.unmappedUser':
    'プログラムはユーザー {0}、グループ {1} で実行されますが、この ID はコンテナの ID の範囲外です。オプション run-as で 65536 未満の ID を指定してください。',
  'application.exitedAtStart':
    'CT {0} のプログラムが起動直後に終了しました ({1})。出力は ryokan logs {2} で確認できます。',
  'application.exitedBeforeMigration': 'コンテナのプログラムは、マイグレーションの前に終了していました',
  'application.exited': 'コンテナのプログラムが終了しました ({0})。出力は ryokan logs {1} で確認できます。',
  'application.notFromImage':
    'CT {0} はアプリケーションコンテナではありません。ログとイメージの更新を利用できるのは、このリリースで OCI イメージから作成したコンテナだけです。',
  'application.notAnImage': '「{0}」は OCI イメージではなく、システムのテンプレートです。',
  'application.carriesOver': 'マウントポイントのない「{0}」を新しいルートにコピーします',
  'application.volumeIsRoot':
    '新しいイメージでは「{0}」がルートディレクトリへのリンクになっています。先にマウントポイントを追加してください。',
  'application.upToDate': 'CT {0} のイメージは、そのタグの最新のものです',
  'application.imageRequired':
    'レジストリのイメージとテンプレート (ostemplate) のどちらか一方を指定してください。',
  'application.notInBackup':
    '{0} はバックアップに含まれません。更新を取り消しても、新しいプログラムによる変更は残ります',
  'application.noBackup':
    'CT {0} をバックアップできなかったため、イメージは更新していません。タスクログを確認してください。',
  'application.dataKept': '{0}: 新しいプログラムが残したデータは、未使用のボリューム「{1}」にあります',
  'application.nodeShutsDown':
    'ノードがシャットダウン中のため、ゲスト {0} は更新されませんでした。後でもう一度更新してください。',
  'application.noSpaceToGoBack':
    '更新に失敗しても元に戻せないため、ゲスト {0} は更新されませんでした: {1}。空き容量を増やすか、ボリュームを別のストレージに移動してください。',
  'application.cannotKeepData': 'ロールバックすると {0} の新しいデータが失われます: {1}',
  'application.rootNotReplaceable':
    'CT {0} はテンプレートであるか、ルートがストレージのボリュームではないため、イメージを更新できません。',
  'application.inBackup':
    'バックアップ中のため、CT {0} は更新されていません。バックアップの終了後にもう一度実行してください。',
  'application.updateInProgress':
    'CT {0} のイメージの更新がまだ終わっていません。タスクの終了をお待ちください。',
  'application.resumesUpdate': '途中で止まった CT {0} のイメージの更新を再開します',
  'application.interrupted': '更新が途中で止まりました',
  'application.wentBack': 'CT {0} を以前のイメージに戻しました: {1}',
  'application.updated': 'CT {0} のイメージを更新しました。以前の状態は「{1}」にあります',
  'application.watches': '新しいプログラムが {0} 秒間動作し続けることを確認します',
  'application.newProgramExited':
    '新しいプログラムが終了しました ({0})。出力は ryokan logs {1} で確認できます。',
  'application.editsAndEnv':
    'env ですべての環境変数を置き換えるか、env-set と env-delete で一部を変更するか、どちらかにしてください。',
  'application.multiLineTooEarly': '複数行の値は、すべてのノードをアップグレードした後に使用できます。',
  'application.tooManyFiles':
    'ルートファイルシステムのファイル数が {0} を超えています。先に、データのあるフォルダにマウントポイントを追加してください。',
  'application.filesConflict':
    '次のファイルはコンテナで変更または削除され、新しいイメージでも変更されているため、CT {0} は更新されませんでした: {1}。どちらを使うかを、オプション changed-files (prefer-mine または prefer-image) で指定してください。',
  'application.filesDoNotFit':
    '新しいイメージを展開すると、引き継ぐファイル {1} ({2}) の空きがなくなるため、CT {0} は更新されませんでした。ルートファイルシステムを拡張してください。',
  'application.filesByTime':
    'このコンテナにはイメージのファイル一覧がないため、引き継ぐファイルを更新日時で判別します。日時の古いファイルはスナップショットまたはバックアップにのみ残り、削除したファイルは元に戻ります。',
  'application.filesLeft': '次のファイルへの変更は、スナップショットまたはバックアップにのみ残ります: {0}',
  'application.filesDeleted': 'コンテナで削除されていたファイルを除きます: {0}',
  'application.filesKept': 'ボリュームの外に書き込まれたファイルを引き継ぎます: {0}',
  'application.goesBack': '「{0}」の状態に戻します',
  'application.notGoneBack':
    'CT {0} の更新に失敗し ({1})、元に戻すこともできませんでした: {2}。以前の状態は「{3}」にあります。ロールバックまたはリストアしてください。',
  'application.updateFailed': 'イメージの更新に失敗しました。タスクログを確認してください。',
  'application.notRestarted': '更新後に CT {0} を起動できませんでした: {1}',
};
