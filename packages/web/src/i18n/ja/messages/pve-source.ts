/** Japanese messages about importing guests from Proxmox VE. */
export const pveSource = {
  'pveSource.instanceUnread':
    'インスタンス ID を読み取れないため、cloud-init が SSH ホスト鍵を再生成することがあります。原因: {0}',
  'pveSource.enlarged': '圧縮なしでもファイルが収まるよう、ボリュームを {0} GiB にします。',
  'pveSource.firewallCopied':
    'データセンターの次のセキュリティグループ、エイリアス、IP セットは、ゲスト自身のファイアウォールに取り込まれます: {0}',
  'pveSource.firewallOff':
    'インポート元ではデータセンターのファイアウォールが無効なため、ゲストのルールは適用されていません。こちらでファイアウォールが有効な場合は適用されます。',
  'pveSource.firewallUnresolved':
    'ファイアウォールのルールが、完全にはインポートできない定義を使用しています。インポート後に確認してください: {0}',
  'pveSource.ha':
    'HA の設定はインポートされません。切り替え時に、インポート元の HA の状態を「ignored」にします。',
  'pveSource.noQuorum': 'インポート元のクラスタにクォーラムがありません。',
  'pveSource.haBusy':
    'インポート元の HA マネージャがまだ {0} を管理しています。インポート元で「ha-manager status」を確認してください。',
  'pveSource.hostPathCopied':
    '「{0}」のデータを、このゲストのボリュームにコピーします。インポート中は、ホストやほかのゲストから書き込まないでください。',
  'pveSource.hibernated':
    'VM は休止状態で、メモリの内容はインポートできません。先にインポート元で再開してください。',
  'pveSource.busy':
    'ゲスト {0} は、バックアップなどによりインポート元でロックされています。ロックの解除後にインポートを続行します。',
  'pveSource.inUse':
    'ゲスト {0} がインポート元で起動または変更されたため、コピーの整合性を保てません。インポートを再開してコピーし直してください。',
  'pveSource.invalidResponse': 'インポート元から不正な応答が返されました: {0}',
  'pveSource.keyRequired':
    'ディスクは root として SSH で読み取るため、ユーザーが root@pam 以外の場合は必須です。',
  'pveSource.locked':
    'ゲストはインポート元でロックされています ({0})。タスクの完了を待つか、インポート元でロックを解除してください。',
  'pveSource.loginRejected':
    '{0} が {1} のログインを拒否しました。ユーザー名とパスワードを確認して、接続し直してください。',
  'pveSource.missing': '「{0}」はインポート元に存在しません。',
  'pveSource.noAddress': '{0} にこのノードのアドレスが登録されていません。',
  'pveSource.noGuest': 'ゲスト「{0}」がインポート元に存在しないか、ユーザーに VM.Audit 権限がありません。',
  'pveSource.noLiveView':
    'インポート元で一時スナップショットを利用できないボリュームがあるため、リハーサルはこのゲストの停止中にのみ実行できます。',
  'pveSource.notRunning': 'コンテナ {0} はインポート元で実行されていません。',
  'pveSource.noSsh': 'ポート {0} で SSH サーバが応答しません。',
  'pveSource.notStarted':
    'ゲスト {0} がインポート元で起動していません。インポート元のタスクを確認してください。',
  'pveSource.otherOwner':
    'このボリュームはゲスト {0} のものです。インポート中にほかのゲストが書き込まないようにしてください。',
  'pveSource.pending': '計画に含まれていない保留中の変更が、シャットダウン時に適用されることがあります: {0}',
  'pveSource.privilege': 'インポート元のユーザーに、{1} に対する {0} 権限がありません。',
  'pveSource.filesUnchecked':
    'シャットダウンの前にすべてのファイルを確認することはできませんでした。読み取れないファイルがあれば、コピー中に報告されます。',
  'pveSource.unreadableFile':
    'コンテナがファイル「{0}」を読み取れないため、コピーできません。このファイルの所有者はインポート元のホストのユーザーです。インポート元でファイルを削除するか、所有者をコンテナのユーザーに変更してください。',
  'pveSource.readFailed': 'インポート元から読み取れません: {0}',
  'pveSource.requestFailed': 'インポート元で {0} が失敗しました: {1}',
  'pveSource.required': 'Proxmox VE では必須です。',
  'pveSource.snapshots': 'スナップショットはインポート元に残ります: {0}',
  'pveSource.sshRejected':
    'root での SSH ログインが拒否されました ({0})。パスワードまたは SSH 鍵を確認して、接続し直してください。',
  'pveSource.tooManyRules': 'ファイアウォールのルールが {0} 件を超えています。',
  'pveSource.twoFactor':
    '{0} は二要素認証を使用しています。ユーザー名に API トークンの ID、パスワードにそのシークレットを入力し、SSH 鍵を追加してください。',
  'pveSource.unexpectedOutput': 'SSH の出力が想定と異なります。',
  'pveSource.unreachable': '{0} への接続に失敗しました: {1}',
  'pveSource.unused':
    '未使用のボリューム「{0}」はインポート元に残ります。インポートするには、先にインポート元でゲストに接続してください。',
  'pveSource.wrongCertificate':
    '{0} の証明書が確認済みのものと異なります。フィンガープリントを確認して、接続し直してください。',
  'pveSource.wrongHostKey':
    '{0} またはゲストのノードの SSH ホスト鍵が、確認済みのものと異なります。フィンガープリントを確認して、接続し直してください。',
  'pveSource.jobStays':
    'インポート元のバックアップジョブ「{0}」には、ゲスト {1} が残ります。手動でジョブから外してください。共通のストレージでは、その保持ポリシーによって新しいゲストのバックアップが削除されるおそれがあります。原因: {2}',
  'pveSource.jobNeeds': '変更するには {0} が必要です',
  'pveSource.leavesPool':
    'インポート元のバックアップジョブ「{1}」がプール「{0}」を対象にしているため、切り替え時に元のゲストをこのプールから外します。',
  'pveSource.leavesJob': '切り替え時に、元のゲストをインポート元のバックアップジョブ「{0}」から外します。',
  'pveSource.leftJob': '元のゲストをバックアップジョブ「{0}」から外しました',
  'pveSource.lockedOriginal':
    '元のゲストをロックしました。インポート元で削除する前に、そちらで次を実行してください: {0}',
  'pveSource.notLocked': '元のゲストはロックされていません。起動しないように注意してください。原因: {0}',
  'pveSource.notRejoined':
    'インポート元でゲスト {0} がバックアップされない可能性があります。インポート元で「{1}」に追加してください。原因: {2}',
};
