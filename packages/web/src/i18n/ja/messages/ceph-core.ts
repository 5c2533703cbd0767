/** Japanese messages about Ceph's configuration, monitors, managers and metadata servers. */
export const cephCore = {
  'ceph.cannotConnect': 'Ceph に接続できません: {0}。モニタと /etc/ceph のファイルを確認してください。',
  'ceph.commandFailed': '「ceph {0}」が失敗しました: {1}',
  'ceph.configurationLost':
    'このノードには、/etc/pve にない Ceph クラスタのデーモンがあります。古い設定を復元した場合などに起こります。このノードで「pveceph init」を実行して、そのクラスタの設定を復旧してください。',
  'ceph.doesNotStop': '{0} (pid {1}) が終了しません。ディスクを確認してください。',
  'ceph.foreignConfig':
    'このノードの /etc/ceph は、ここでは管理していない Ceph クラスタのものです。その中の ceph.conf と ceph.client.admin.keyring をもう使っていない場合は、別の場所に移動してからやり直してください。',
  'ceph.notInitialized':
    'Ceph はまだ初期化されていません。「pveceph setup」または「pveceph init」を実行してください。',
  'ceph.notInstalled':
    '{0} がインストールされていません。「pveceph install」で Ceph をインストールしてください。',
  'ceph.olderThanCluster':
    'このノードの {0} は {1} ですが、クラスタは Ceph {2} で動作しています。先にこのノードの Ceph をアップグレードしてください。',
  'ceph.purgedLeftovers':
    'このノードには、削除済みの Ceph クラスタのデーモンが残っています。このノードで「pveceph purge」を実行してください。',
  'ceph.sharedMachine':
    'このノードはほかのノードとマシンを共有している (データが通常のフォルダにない) ため、Ceph を管理しません。インストール済みのノードか「ryokan lab up --ceph」を使ってください。',
  'ceph.timeout':
    'Ceph が「ceph {0}」に {1} 秒以内に応答しませんでした。過半数のモニタと 1 つのマネージャが動作していることを確認してください。',
  'ceph.unknownVersion':
    '{0} のバージョンを「{1}」から読み取れません。パッケージを再インストールしてください。',
  'ceph.unreadable': '「ceph {0}」の応答が正しい JSON ではありません。もう一度実行してください。',
  'ceph.addressNotPublic': '{0} は Ceph のパブリックネットワーク {1} に含まれていません。',
  'ceph.confWithoutKey':
    '/etc/pve/ceph.conf には Ceph クラスタの設定がありますが、/etc/pve/priv/ceph.client.admin.keyring がありません。鍵を復元するか、使っていない場合は ceph.conf を削除してください。',
  'ceph.createMonitorFirst': 'Ceph にはまだモニタがありません。「pveceph mon create」で作成してください。',
  'ceph.creatingDaemon': '{0} を作成しています',
  'ceph.creatingMonitor': '{0} を {1} に作成しています',
  'ceph.daemonExists': '{0} はすでに存在します。',
  'ceph.destroyingDaemon': '{0} を削除しています',
  'ceph.copiedClusterWithoutDaemons':
    "/etc/ceph に設定されている Ceph クラスタのデーモンが、このノードにはありません。ノードがクラスタから離脱した場合などに起こります。新しいクラスタを作成するには、先に ceph.conf と ceph.client.admin.keyring を /etc/ceph の外に移動してください。失われた設定を復旧するには、Ceph のデーモンがあるノードで 'pveceph init' を実行してください。",
  'ceph.didNotJoin':
    '{0} がクラスタに参加しませんでした。/var/log/ceph/ceph-{1}.log、ファイアウォール、時刻を確認してから、もう一度作成するか削除してください。',
  'ceph.firstMonitorIncomplete':
    '最初のモニタ mon.{0} の作成が完了していません。そのノードでもう一度作成するか、削除してください。',
  'ceph.folderExists':
    '{0} はすでに存在します。削除したデーモンのものが残っている場合は、先にこのノードで「pveceph {1} destroy {2}」を実行してください。',
  'ceph.folderKept': 'モニタのデータベースを {0} に移動しました。不要になったら削除してください',
  'ceph.folderRemains':
    '{0} のノードが復帰した場合は、そのノードで「pveceph {1} destroy {2}」を実行してフォルダを削除してください',
  'ceph.foreignAddress': '{0} はこのノードの有効なアドレスではありません。',
  'ceph.joinFormerStorages':
    '次のストレージは、このノードが以前属していたクラスタの Ceph を使っており、参加すると別の Ceph を指してしまいます: {0}。先にデータを別のストレージに移し、これらのストレージを削除してください',
  'ceph.joinOtherCluster':
    'このノードとクラスタにはそれぞれ別の Ceph があり、統合できません。先にデータを別のストレージに移し、このノードで「pveceph purge」を実行してください',
  'ceph.lastMonitor':
    '最後のモニタは削除できません。Ceph 全体を削除するには「pveceph purge」を使ってください。',
  'ceph.mdsNameStartsWithDigit':
    'メタデータサーバの ID は数字で始められません。別の「name」を指定してください。',
  'ceph.monitorAddressInUse': 'モニタのアドレス「{0}」はすでに使われています。',
  'ceph.monitorNotRemoved':
    'Ceph から {0} を削除できませんでした。Ceph のクォーラムを確認してから、やり直してください。',
  'ceph.monitorsLost':
    '/etc/pve/ceph.conf にはモニタがありませんが、このノードのコピーにはあります。「pveceph init」を実行してコピーから復元してください。',
  'ceph.osdsInOldNetwork':
    'OSD がまだ使っている {0} がファイアウォールで遮断されてしまいます。/etc/pve/ceph.conf の public_network または cluster_network で新しいネットワークを古いネットワークの前に併記し、OSD を 1 つずつ再起動してから、古いほうを削除してください。',
  'ceph.monitorsOutsideNetwork':
    '{0} のモニタは {1} に含まれていません。Ceph を移すには、/etc/pve/ceph.conf の public_network に両方のネットワークを書き、モニタを 1 つずつ置き換えてください。',
  'ceph.networkRequired': '「cluster-network」を指定する場合は必須です。',
  'ceph.noManagerProgram':
    'マネージャは作成されませんでした。ceph-mgr をインストールして「pveceph mgr create」を実行してください',
  'ceph.noMonitorKey':
    '/etc/pve/{0} がありません。復元するか、「pveceph purge」を実行して最初からやり直してください。',
  'ceph.noPublicAddress':
    'このノードには Ceph のパブリックネットワーク {0} の有効なアドレスがありません。アドレスを設定してから、やり直してください。',
  'ceph.noPublicNetwork':
    'Ceph のパブリックネットワークが設定されていません。「pveceph init --network CIDR」で設定するか、「mon-address」を指定してください。',
  'ceph.noSuchDaemon': '{0} は存在しません。',
  'ceph.runsElsewhere': '{0} は別のノード ({1}) で動作しています。そのノードから削除してください。',
  'ceph.severalAddresses':
    'モニタに使えるアドレスが複数あります: {0}。「mon-address」で 1 つ選んでください。',
  'ceph.startingNewDaemon': '{0} を起動し、クラスタへの参加を待っています',
};
