/** Japanese strings for guest snapshots, clones, migration and templates. */
export const snapshots = {
  'clone.full': 'フルクローン',
  'clone.fullHelp': 'すべてのディスクをコピーします。クローンはクローン元に依存しません。',
  'clone.identity':
    'クローンには、新しい MAC アドレスとマシン ID が割り当てられます。コンテナでは SSH ホスト鍵も再生成されます。',
  'clone.impossible': '現在、フルクローンは作成できません',
  'clone.kind': 'モード',
  'clone.linked': 'リンククローン',
  'clone.linkedHelp':
    'すぐに完了します。テンプレートのディスクを共有し、差分だけを保存します。リンククローンがある間、テンプレートは削除できません。',
  'clone.linkedNeedsTemplate':
    'リンククローンにはテンプレートが必要です。先にゲストをテンプレートに変換してください。',
  'clone.sameFormat': 'ストレージの既定値',
  'clone.sameStorage': 'クローン元と同じ',
  'clone.start': 'クローン後に起動',
  'clone.startHelp': 'クローンが完了するまで、このページを開いたままにしてください。',
  'clone.storage': 'ターゲットストレージ',
  'clone.submit': 'クローン',
  'clone.target': 'ターゲットノード',
  'clone.title': '{{name}} をクローン',
  'clone.titleSnapshot': 'スナップショット {{name}} をクローン',
  'migrate.title': '{{name}} のマイグレーション',
  'migrate.submit': 'マイグレーション',
  'migrate.online': '仮想マシンは実行したまま移動します。最後に一瞬だけ停止します。',
  'migrate.offline': '仮想マシンはシャットダウン状態のまま移動します。移動後に起動できます。',
  'migrate.haKeepsStorage':
    'HA はディスクのストレージを変更しません。変更するには、ディスクを別途移動してください。',
  'migrate.localDisks': 'ローカルディスクを移動先のノードにコピーします',
  'migrate.localResources':
    'このノードのデバイスまたはディレクトリを使用しているため、マイグレーションできません: {{keys}}',
  'migrate.restart':
    'コンテナをシャットダウンし、ターゲットノードで起動します。ほとんどのファイルは事前にコピーします。',
  'migrate.offlineContainer': 'コンテナはシャットダウン状態のまま移動します。移動後に起動できます。',
  'migrate.companions': 'HA ルールにより、次のゲストも移動します: {{guests}}',
  'migrate.blocked': '{{node}}: HA ルールで許可されていません ({{guests}})',
  'migrate.missingStorages': '{{node}}: 使用できないストレージがあります ({{storages}})',
  'migrate.missingBridges': '{{node}}: 使用できないブリッジがあります ({{bridges}})',
  'migrate.missingDevices': '{{node}}: 使用できないデバイスまたはファイルがあります ({{devices}})',
  'migrate.unchecked': '{{node}} では一部の項目を確認できませんでした。マイグレーションは開始できます。',
  'migrate.missingCpuFlags': '{{node}}: VM が使用する機能がプロセッサにありません ({{flags}})',
  'migrate.noNode': 'このゲストを実行できるノードはほかにありません',
  'migrate.keepStorage': '同じストレージ',
  'snapshot.after': '{{name}} の後',
  'snapshot.clone': 'クローン',
  'snapshot.delete': '削除',
  'snapshot.deleteBody': 'スナップショットは完全に削除されます。ゲストの現在の状態には影響しません。',
  'snapshot.deleteBodyRam':
    '保存されたメモリを含め、スナップショットは完全に削除されます。ゲストの現在の状態には影響しません。',
  'snapshot.deleteForce': '強制的に削除',
  'snapshot.deleteForceHelp':
    'ディスクのスナップショットの削除に失敗しても、設定からスナップショットを削除します。残ったデータはストレージに残ります。',
  'snapshot.deleteKeeps': '以降のスナップショットは残ります: {{names}}',
  'snapshot.deleteTitle': 'スナップショット {{name}} を削除しますか?',
  'snapshot.editTitle': 'スナップショットを編集: {{name}}',
  'snapshot.heldHelp': 'スナップショットの取得中、コンテナは一時的に凍結されます。',
  'snapshot.impossible': 'スナップショットには対応していません',
  'snapshot.nameForm': '英数字、_、- を使用して 2 ～ 40 文字で入力し、英字で始めてください。',
  'snapshot.nameTaken': 'この名前のスナップショットはすでに存在します。',
  'snapshot.none': 'スナップショットはありません',
  'snapshot.noneBody':
    'スナップショットは、ディスクと設定を保存し、その時点にロールバックできるようにします。同じストレージに保存されるため、バックアップの代わりにはなりません。',
  'snapshot.now': '現在',
  'snapshot.nowBody': '現在の状態',
  'snapshot.ram': 'メモリ',
  'snapshot.rollbackKeeps':
    'ほかのスナップショットは残ります。現在の状態も残す場合は、先にスナップショットを取得してください。',
  'snapshot.rollbackLoses':
    'ディスクと設定を {{when}} の状態にロールバックします。それ以降の変更はすべて失われます:',
  'snapshot.rollbackRam': 'ゲストは、保存されたメモリの状態から再開します。',
  'snapshot.rollbackStart': 'ロールバック後に起動',
  'snapshot.rollbackStops': 'ゲストは実行中です。正常なシャットダウンをせずに、直ちに停止されます。',
  'snapshot.rollbackTitle': '{{name}} にロールバックしますか?',
  'snapshot.rollbackTo': '{{name}} にロールバック',
  'snapshot.takeSubmit': 'スナップショットを取得',
  'snapshot.withRam': 'メモリを含める',
  'snapshot.withRamHelp':
    'ロールバックすると、ゲストはこの時点から再開します。最大 {{size}} が書き込まれ、最後にゲストが短時間停止します。',
  'snapshot.withoutRamHelp':
    '数秒で完了します。ロールバック後、ゲストは電源障害の後と同じように起動します。ゲストエージェントがあれば、ファイルシステムの整合性が保たれます。',
  'snapshot.byRetention': 'ジョブ {{job}} の保持ポリシーに従う',
  'snapshot.expires': '有効期限: {{when}}',
  'snapshot.expiry': '自動削除',
  'snapshot.inDays_other': '{{count}} 日後',
  'snapshot.never': 'しない',
  'snapshot.excluded': 'ノードのものであるため対象外: {{keys}}',
  'snapshot.ofJob': 'ジョブ {{job}} が取得',
  'snapshot.rollbackNewer':
    'ZFS では、先に新しいスナップショットを削除する必要があります: {{names}}。残したい場合は、このスナップショットをクローンしてください。',
  'snapshotJob.add': 'スナップショットジョブを追加',
  'snapshotJob.editTitle': 'スナップショットジョブを編集',
  'snapshotJob.idForm': '英字で始まる 2〜64 文字の英数字、_、- を使用してください。',
  'snapshotJob.keepsAll': 'すべてのスナップショットを保持するため、いずれストレージが満杯になります。',
  'snapshotJob.needsRetention': '保持するスナップショットの数を入力してください。',
  'snapshotJob.none': 'スナップショットジョブはありません',
  'snapshotJob.noneBody':
    'ジョブはスナップショットを定期的に取得し、古いものを削除します。スナップショットはバックアップの代わりにはなりません。',
  'snapshotJob.removeBody':
    '取得済みのスナップショットは、同じ名前のジョブを追加しても、手動で削除するまで残ります。',
  'snapshotJob.removeTitle': 'スナップショットジョブ {{name}} を削除しますか?',
  'snapshotJob.retentionHelp':
    '削除されるのは、このジョブが取得したスナップショットだけです。ゲストと同じストレージに保存されるため、バックアップの代わりにはなりません。',
  'template.body':
    'ディスクは、クローン用の読み取り専用ベースイメージになります。テンプレートは起動できず、元に戻すこともできません。',
  'template.snapshots': '先に次のスナップショットを削除してください',
  'template.submit': '変換',
  'template.title': '{{name}} をテンプレートに変換しますか?',
} as const;
