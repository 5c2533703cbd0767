/** Japanese messages about installing, setting up and purging Ceph. */
export const cephSetup = {
  'ceph.installing': 'Ceph {0} をインストールしています',
  'ceph.labWithoutPackages':
    'ラボはホストの Ceph パッケージを使います。ホストに Ceph をインストールしてから、ラボを作り直してください',
  'ceph.noPackages':
    'このノードのリポジトリには Ceph がありません。Debian の main リポジトリを有効にしてください。',
  'ceph.otherRelease':
    'このノードにある、またはインストールされる Ceph は {0} で、リリース「{1}」ではありません。そのリリースのリポジトリを /etc/apt/sources.list.d に追加してください。インストール済みの Ceph は、ノードのアップデートで更新されます。',
  'ceph.probeNotOnLink': 'このノードは、このアドレスのネットワークに接続されていません。',
  'ceph.purgeDaemons': '先に {0} を破棄してください',
  'ceph.purgeForeignDaemon': '{0} は別の Ceph クラスタのものなので、そのまま残します',
  'ceph.purgeNodeLeft':
    'ノード「{0}」には Ceph の一部が残っています。あとでそのノードで「pveceph purge」を実行してください: {1}',
  'ceph.purgeNothing': 'このノードには、削除済みの Ceph クラスタのものは残っていません',
  'ceph.purgePools': '先にプール {0} を破棄してください',
  'ceph.purgeRefused': 'Ceph を完全に削除できません: {0}',
  'ceph.purgeRemoves': '{0} を削除しています',
  'ceph.purgeStorages': '先にストレージ {0} を削除してください',
  'ceph.purgeUnknown': 'まだデータが残っている可能性があります: {0}',
  'ceph.purgeUnlistedMonitor':
    'ノード「{0}」に ceph.conf に記載のないモニタがあるため、Ceph にデータが残っている可能性があります。そのノードで「pveceph init」を実行して、設定を復元してください',
  'ceph.purged': 'このノードから Ceph を削除しました。パッケージはインストールされたままです',
  'ceph.repositoryIgnored':
    'Ryokan はリポジトリ「{0}」を追加しません。ノードにすでにあるリポジトリを使います',
  'ceph.setupAdvice': '注意: {0}',
  'ceph.setupChooseNetwork': 'オプション network で Ceph のネットワークを選んでください',
  'ceph.setupClocksDiffer':
    'ノードの時計が {0} ms 以上ずれています。Ceph のモニタが許容するのは 50 ms までです。すべてのノードで、同じサーバを使って chrony を動かしてください',
  'ceph.setupClocksOk': '時計は一致しています',
  'ceph.setupClocksUnsynchronized':
    '次のノードの時計は同期されていません: {0}。これらのノードで chrony を動かしてください',
  'ceph.setupCreatesManager': 'マネージャを作成しています',
  'ceph.setupCreatesMonitor': 'モニタを作成しています',
  'ceph.setupCreatesOsd': '{0} に OSD を作成しています',
  'ceph.setupCreatesPool': 'プールとストレージ「{0}」を作成しています',
  'ceph.setupDiskChanged':
    'ノード「{1}」の {0} は、選択したときとは別のディスクです。セットアップをやり直して、ディスクを選び直してください。',
  'ceph.setupDisksOk': 'ディスクに 3 つのコピーを配置できます',
  'ceph.setupSameDisk':
    '次のパスは、ディスクアレイの同じ LUN を指しています: {0}。OSD ごとに別のディスクを選んでください',
  'ceph.setupDisksSyntax':
    '各ディスクは「pve1:/dev/sdb,pve2:/dev/sdb」のように、ノード名を付けて空白なしで指定してください。「all」も指定できます',
  'ceph.setupDisksUnusable':
    '次のディスクは、存在しない、使用中、ローカルではない、または 5 GiB 以下です: {0}。セットアップで使えるのは空のディスクだけです',
  'ceph.setupDone':
    'Ceph はすでにセットアップされています。モニタ、OSD、プールは、Ceph のページまたは「pveceph」で追加してください。',
  'ceph.setupFinished': 'Ceph の準備ができました。ゲストでストレージ「{0}」を使えます',
  'ceph.setupInitializes': 'ネットワーク {0} の設定を書き込んでいます',
  'ceph.setupInstalls': 'パッケージをインストールしています',
  'ceph.setupInterrupted': 'セットアップは途中で終了しました',
  'ceph.setupLargePacketsLost':
    '{0} で最大サイズのパケットが失われます: {1}。すべてのノードとスイッチのポートに同じ MTU を設定してください',
  'ceph.setupLinkOk': 'クラスタ (etcd) のすべてのリンクを単独で共有する Ceph のネットワークはありません',
  'ceph.setupLowMemory':
    'Ceph はノード「{1}」で約 {0} GiB のメモリを必要とし、リカバリ中はさらに増えますが、使用できるのは {2} GiB です。メモリを増やすか、ディスクを減らしてください',
  'ceph.setupMemoryOk': 'ノードのメモリは十分です',
  'ceph.setupMixedDisks':
    'プールにハードディスクと SSD が混在し、ハードディスクと同じ速度になります。どちらか一方を選んでください',
  'ceph.setupMixedFamilies':
    'Ceph の 2 つのネットワークは、IPv4 か IPv6 のどちらかにそろえる必要があります。別のネットワークを選んでください。',
  'ceph.setupMtuDiffers': '{0} の MTU が一致しません ({1})。すべてのノードに同じ MTU を設定してください',
  'ceph.setupMtuOk': 'ノード間で最大サイズのパケットが届きます',
  'ceph.setupNameTaken': 'ストレージ「{0}」はすでに存在します。別の名前を選んでください',
  'ceph.setupNeedsDisks':
    '「pve1:/dev/sdb,pve2:/dev/sdb」のようにディスクを指定するか、「all」を指定してください。',
  'ceph.setupNetworkFixed':
    'Ceph はすでに {0} で動作しています。変更するには、「pveceph purge」で Ceph を削除してください。',
  'ceph.setupNetworkOk': '各ノードに、このネットワークのアドレスが 1 つずつあります',
  'ceph.setupNoAddress':
    '次のノードには {0} のアドレスがありません: {1}。アドレスを設定するか、別のネットワークを選んでください',
  'ceph.setupNodesOk': 'すべてのノードがオンラインで、Ceph を実行できます',
  'ceph.setupNotClean':
    '{0} 分たっても Ceph の準備ができませんでした。「pveceph status」を確認し、ノード間で TCP ポート 6800〜7568 に接続できるか確かめてください。',
  'ceph.setupNotProbed':
    '{0} の次の経路は、API のポートが応答しないためテストできませんでした: {1}。ファイアウォールが原因のこともあります。配線と MTU をご自身で確認してください',
  'ceph.setupNothingToResume': '未完了の Ceph のセットアップはありません。',
  'ceph.setupOnNode': 'ノード「{0}」: {1}',
  'ceph.setupRecordDamaged': 'Ceph のセットアップの記録が壊れています。/etc/pve/{0} を削除してください。',
  'ceph.setupReleasesDiffer':
    'ノードによって Ceph のリリースが異なります ({0})。すべてのノードに同じリリースをインストールしてください',
  'ceph.setupResumeAlone': '別の選択で続けるには、このオプションを付けずにセットアップをやり直してください。',
  'ceph.setupResumeHint': '原因を取り除いてから、「pveceph setup --resume」で続けてください',
  'ceph.setupRunning':
    'Ceph のセットアップを実行中です。タスクが終わるまで待つか、タスクを停止してください。',
  'ceph.setupSeveralAddresses':
    '次のノードには {0} のアドレスが複数あります: {1}。より小さいネットワークを選んでください',
  'ceph.setupSharedLink':
    '{0} はクラスタ (etcd) とリンクを共有しています。リカバリの通信でクラスタがクォーラムを失うと、HA がノードをリセットします。Ceph に専用のリンクを用意するか、クラスタに 2 本目のリンクを追加してください',
  'ceph.setupSingleKeyCopy':
    '暗号鍵は、唯一のモニタのシステムディスクに保存されます。そのディスクが故障すると、鍵はノードのバックアップにしか残りません。セットアップの後、別のディスクへのバックアップを実行し、ノードのリカバリキーを別の場所に保管してください',
  'ceph.setupSingleNode':
    'すべてのコピーが 1 台のノードに置かれるため、Ceph が保護するのはディスクの故障だけです',
  'ceph.setupSlowLink':
    '{0} の最も遅いリンクは {1} Mbit/s で、ゲストのディスクとリカバリの速度が制限されます。10 Gbit/s 以上をおすすめします',
  'ceph.setupStorageOk': 'このストレージ名は使用できます',
  'ceph.setupSystemDisk':
    'ノード「{1}」の {0} は、設定 (etcd) を保存しているディスク上にあります。Ceph の負荷で etcd が遅れ、クラスタがクォーラムを失うおそれがあります',
  'ceph.setupTooFewDisks':
    'Ceph は 3 つのコピーを保持します。オプション disks で、3 台以上のノードのディスク、または 1 台のノードの 3 台以上のディスクを選んでください',
  'ceph.setupUnbalanced':
    'ノードの容量が大きく異なるため、大きいノードの容量の一部は使われない可能性があります',
  'ceph.setupWaits': '3 つのコピーがそろうまで待っています',
  'ceph.setupWasEncrypted':
    '未完了のセットアップで、暗号化した OSD がすでに作成されています。今回も encrypted オプションを指定してください',
  'ceph.setupWasUnencrypted':
    '未完了のセットアップで、暗号化していない OSD がすでに作成されています。先にそれらを削除するか、encrypted オプションを外してください',
  'ceph.survivesDisk':
    'ディスク 1 台の故障: ゲストは動作を続けます。ディスクを交換するまで、一部のデータのコピーが 2 つになることがあります。',
  'ceph.survivesDiskAndHeals':
    'ディスク 1 台の故障: ゲストは動作を続け、Ceph がほかのディスクに 3 つ目のコピーを復元します。',
  'ceph.survivesNoLargeNode':
    'ディスクが最も多いノードの故障: このノードの OSD が全体の 70 % を超えるため、復帰するまでゲストが一時停止する場合があります。',
  'ceph.survivesNoNode':
    'ディスクのあるノードの故障: ノードが復帰するまで、すべてのデータにアクセスできません。',
  'ceph.survivesNoSharedDisk':
    '複数の OSD があるディスクの故障: 同じデータの複数のコピーがそのパーティションに置かれるため、ゲストは一時停止し、データが失われる場合があります。',
  'ceph.survivesNode':
    'ノード 1 台の故障: ノードが復帰するまで、2 つのコピーでストレージを使い続けられます。',
  'ceph.survivesNodeAndHeals':
    'ノード 1 台の故障: ストレージは使い続けられ、Ceph がほかのノードに 3 つ目のコピーを復元します。',
  'ceph.survivesTwoNodes':
    'ノード 2 台の同時故障: コピーは 1 つ残りますが、2 つ目のコピーが使えるようになるまでゲストは一時停止します。',
  'updates.packagesFailed': 'apt は {0} をインストールできませんでした。タスクのログを確認してください。',
};
