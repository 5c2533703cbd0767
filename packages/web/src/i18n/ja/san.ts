/** Japanese strings for the SAN wizard and multipath. */
export const san = {
  'san.portalHelp':
    'iSCSI または NVMe/TCP のストレージ装置のアドレスです。空欄の場合はファイバチャネルまたは SAS を使用します。',
  'san.targetHelp': 'このポータルには複数のターゲットがあります。1 つ選択してください。',
  'san.admit': '先にストレージ装置で許可するイニシエータ',
  'san.lun': 'LUN',
  'san.noLunsHelp':
    'LUN が見つかりません。ストレージ装置でイニシエータに LUN を割り当ててから、前の手順に戻ってやり直してください。',
  'san.usedBy': '「{{user}}」が使用中',
  'san.empty': '空',
  'san.vmfs': 'VMware のデータストア (VMFS)',
  'san.group': 'ボリュームグループ「{{name}}」',
  'san.unreadable': '読み取り不可 (データがある可能性あり)',
  'san.data': 'データあり',
  'san.paths': '有効なパス: {{active}} / {{total}}',
  'san.onePath':
    'この LUN の有効なパスは 1 つだけです。障害が起きると、ゲストはディスクにアクセスできなくなります。',
  'san.storage': '新しい LVM ストレージの名前',
  'san.snapshots': 'VM のスナップショットを許可 (ボリュームチェーン)',
  'san.keep': 'ボリュームグループ「{{name}}」とそのデータを残す',
  'san.keepHelp': 'このクラスタ以外のホストでは使用しないでください。',
  'san.erase': 'LUN を消去して追加',
  'san.eraseVmfs':
    'この LUN は VMware のデータストアです。消去すると、ESXi で実行中のものを含め、すべての VM が完全に失われます。',
  'san.eraseData': 'この LUN のデータはすべて完全に失われます。',
  'san.typeWwid': '消去するには LUN の WWID を入力',
  'san.wrongWwid': '選択した LUN の WWID と一致しません。',
  'san.optimal': '正常',
  'san.degraded': '縮退',
  'san.missing': '未検出',
  'san.failed': 'パスなし',
  'san.pathList': 'パス',
  'san.showPaths': 'パスを表示',
  'san.rescan': '再スキャン',
  'san.testReservations': '永続予約をテスト',
  'san.testReservationsBody':
    'このノードから {{storage}} への書き込みを一時的に遮断します。テストに合格すると、このストレージ上の HA ゲストは障害時にノードをリセットせず、凍結されるようになります。クラスタ外のホストは、この LUN に書き込まないでください。',
  'san.grow': 'ストレージを拡張',
  'san.growBody':
    '先にストレージ装置で LUN を拡張してください。すべてのノードが新しいサイズを認識すると、「{{storage}}」を拡張します。',
  'san.otherMaps': '管理対象外のマルチパスデバイス: {{total}}',
  'san.none': 'このノードには SAN が設定されていません',
  'san.noneBody': '追加するには、「ストレージ」で「SAN に接続」を選択します。',
} as const;
