/** Japanese messages about imports from VMware. */
export const vmware = {
  'vmware.connection': 'VMware サーバ「{0}」への接続に失敗しました: {1}',
  'vmware.deviceOmitted': 'このデバイスはインポートされません ({0})',
  'vmware.deviceReplaced': 'デバイスのモデルが変わります ({0})。ゲストにドライバが必要な場合があります',
  'vmware.diskChanged':
    'コピー中に「{0}」が変更されました。VM をシャットダウンしてから、もう一度インポートしてください。',
  'vmware.diskCount':
    'VMware 上のディスクは {0} 台ですが、「{1}」には {2} 台しかありません。VMware で VM を登録し直してください。',
  'vmware.efiState':
    'UEFI 変数はインポートされません。ゲストが起動しない場合は、UEFI メニューでブートローダを選択してください',
  'vmware.encrypted': '「{0}」は暗号化されています。先に VMware で VM の暗号化を解除してください。',
  'vmware.fault': 'VMware サーバが {0} を拒否しました: {1}',
  'vmware.fileForbidden':
    'VMware サーバが「{0}」へのアクセスを拒否しました。アカウントに Datastore.Browse と Datastore.FileManagement の権限を付与してください。',
  'vmware.fileMissing': 'インポート元にファイル「{0}」がありません。',
  'vmware.fileUnreadable':
    'VMware サーバが「{0}」を読み取れません (HTTP {1})。VM が実行中の場合は、先にシャットダウンしてください。',
  'vmware.flatFile': '「{0}」はディスクの一部です。VM が使用している VMDK ファイルを指定してください。',
  'vmware.interfaceNames':
    'MAC アドレスは引き継がれますが、ゲスト内のネットワークインターフェース名が変わる場合があります。固定 IP の設定を確認してください',
  'vmware.invalidDisk':
    '「{0}」は破損しているか、対応していない種類の VMDK ファイルです。VMware で VM のクローンを作成するか、OVA としてエクスポートしてください',
  'vmware.invalidResponse':
    '「{0}」への応答が不正です。アドレスとポートが ESXi または vCenter のものか確認してください。',
  'vmware.invalidVmx':
    '「{0}」は有効な VMX ファイルではありません。VMware で VM を開けるか確認してください。',
  'vmware.isoImage': 'CD/DVD ドライブは、ISO イメージ「{0}」を除いてインポートされます',
  'vmware.folderUnreadable':
    'フォルダ「{0}」を読み取れません ({1})。このノードにマウントされていることと、root に読み取り権限があることを確認してください。',
  'vmware.nameNotUtf8':
    '名前「{0}」は UTF-8 ではありません。名前を変更するか、iocharset=utf8 を指定して共有をマウントしてください。',
  'vmware.lockFile':
    'ロック「{0}」があるため、VMware がこの VM を使用中です。シャットダウンしてください。すでに停止している場合は、ロックを削除してください',
  'vmware.lockedWhileRunning': 'VM の実行中は VMware がこのディスクをロックするため、記述子のみ確認しました',
  'vmware.loginRejected':
    'VMware サーバ「{0}」が「{1}」のログインを拒否しました。アカウントのロックを防ぐため、このノードでストレージのパスワードを入力し直すまで再試行しません。',
  'vmware.needsSnapshot':
    '実行中の VM は、すべてのディスクを含むスナップショットからのみ読み取れます。VMware でスナップショットを取得するか、VM をシャットダウンしてください。',
  'vmware.noDisks': 'この VM にはディスクがありません',
  'vmware.noSlot': 'ディスク {0} を接続するスロットがありません。VMware でディスクの数を減らしてください。',
  'vmware.noSuchDisk': 'VM のディスク {0} を読み取れなくなりました。計画をもう一度確認してください。',
  'vmware.noSuchVm': 'VMware サーバに VM「{0}」がありません。',
  'vmware.noTools':
    'VMware Tools が動作していないため、ここから VM をシャットダウンできません。切り替えの前にゲスト内でシャットダウンしてください',
  'vmware.notEsxi': 'ストレージ「{0}」の種類は「esxi」ではありません。',
  'vmware.notOff': 'インポート元の VM が停止していません。シャットダウンしてから再試行してください。',
  'vmware.objectStore':
    '「{0}」は vSAN または vVols 上にあります。先に VMFS または NFS のデータストアに移動してください。',
  'vmware.olderLayer':
    '「{0}」には、スナップショットの取得後に書き込まれたデータが含まれません。最新のデータが必要な場合は「{1}」をインポートしてください',
  'vmware.onlyImport': 'ストレージ「{0}」は VM のインポートにのみ使用できます。',
  'vmware.openJournal':
    '「{0}」は使用中か、正常に閉じられていません。VMware で、必要なら VM を一度起動してからシャットダウンしてください。',
  'vmware.outsideSource':
    '「{0}」はインポート元の中にある通常のファイルではありません。ディスクを VM のディレクトリに移動してください。',
  'vmware.parentChanged':
    'スナップショットの取得後に「{0}」が変更されたため (parentCID の不一致)、「{1}」のデータを正しく読み取れません。VMware でスナップショットチェーンを修復してください。',
  'vmware.privilege': 'VMware のアカウントに権限 {0} がありません。アカウントのロールに追加してください',
  'vmware.rawMapping':
    '「{0}」は物理ディスクのマッピング (RDM) です。仮想ディスクに変換するか、VM から外してインポート後に LUN を接続してください。',
  'vmware.readOnlyLicense':
    'この ESXi ホストのライセンスでは、API による変更ができません。切り替えの前に VMware で VM をシャットダウンして自動起動を無効にし、切り戻しの後は両方を元に戻してください。',
  'vmware.rehearsesSnapshot': 'VM の実行中は、最新のスナップショットの状態でリハーサルを行います',
  'vmware.rehearsalNeedsSnapshot':
    'VM の実行中にリハーサルを行うには、先に VMware でスナップショットを取得してください',
  'vmware.running':
    'インポート元の VM「{0}」が停止していないため、コピーに不整合が生じるおそれがあります。シャットダウンしてから、もう一度インポートしてください',
  'vmware.serialPort': 'シリアルポートは VM のコンソールに接続されます',
  'vmware.sharedDisk':
    '「{0}」にはほかの VM も書き込めます。VMware で共有を無効にするか、VM から外してください。',
  'vmware.snapshots': 'スナップショットはインポート元に残ります。ディスクは現在の状態でインポートされます',
  'vmware.suspended':
    'VM がサスペンドされており、メモリの内容はインポートできません。VMware で再開してからシャットダウンしてください',
  'vmware.tpmState':
    'TPM ステートはインポートできません。先に BitLocker の保護を一時停止するか、リカバリキーを用意してください',
  'vmware.transient':
    'VMware はシャットダウン時にこのディスクへの変更を破棄します。インポート後は変更が保持されます',
  'vmware.truncated':
    'ファイル「{0}」が途中で切れています。VMware でディスクを確認するか、コピーし直してください。',
  'vmware.unknownValue': '値「{0}」を認識できません。インポート後にこのオプションを確認してください',
  'vmware.vlanTrunk':
    'ポートグループ「{0}」は複数の VLAN をゲストに渡します。VLAN 対応のブリッジにタグなしで割り当ててください',
  'vmware.vlanUnknown':
    'ポートグループ「{0}」の VLAN は不明です。VLAN がある場合は、ネットワークの割り当てで入力してください',
};
