/** Japanese explanations of the health checks of Ceph. */
export const cephHealth = {
  'ceph.healthMonDown': 'Ceph のモニタが停止しています。モニタの半数が停止すると、Ceph 全体が停止します。',
  'ceph.remedyMonDown':
    'そのノードを起動するか、pveceph start でモニタを起動してください。ノードが復旧しない場合は、モニタを削除して別のノードに作成してください。',
  'ceph.healthClockSkew': 'Ceph のモニタ間で時刻がずれています。',
  'ceph.remedyClockSkew': 'すべてのノードで、同じ時刻サーバを使って chrony を実行してください。',
  'ceph.healthMonDisk':
    'Ceph のモニタがあるシステムディスクの空き容量が不足しています。ほぼいっぱいになると、モニタは停止します。',
  'ceph.remedyMonDisk': 'そのノードで、/var/lib/ceph があるファイルシステムの空き容量を増やしてください。',
  'ceph.healthMgrDown':
    'Ceph のマネージャが動作していません。ゲストの動作には不要ですが、使用量の表示、安全確認、アクセスできないデータについての警告が機能しません。',
  'ceph.remedyMgrDown': 'pveceph start でマネージャを起動するか、pveceph mgr create で作成してください。',
  'ceph.healthMgrModule': 'Ceph のマネージャのモジュールでエラーが発生しました。',
  'ceph.remedyMgrModule':
    'マネージャを再起動してください。不要なモジュールは、ceph mgr module disable NAME で無効にできます。',
  'ceph.healthOsdDown': 'OSD が停止しているため、そのディスク上のコピーを使用できません。',
  'ceph.remedyOsdDown':
    'そのノードを起動するか、pveceph start で OSD を起動してください。ディスクが故障している場合は、Ceph のページで交換してください。',
  'ceph.healthHostDown': 'ノード、またはノードのグループの OSD がすべて停止しています。',
  'ceph.remedyHostDown':
    'ノードを起動するか、Ceph のネットワークを復旧してください。Ceph が回復するまで、ほかのノードを停止しないでください。',
  'ceph.healthNearFull':
    'OSD の空き容量が少なくなっています。OSD が 1 つでもいっぱいになると、そのプールへの書き込みはすべて停止します。',
  'ceph.remedyNearFull': 'OSD を追加するか、不要なディスクやスナップショットを削除してください。',
  'ceph.healthRecoveryFull': 'OSD の空き容量が足りないため、Ceph はコピーの復元や移動ができません。',
  'ceph.remedyRecoveryFull': '使用率が最も高い OSD のノードに OSD を追加するか、データを削除してください。',
  'ceph.healthFull':
    'OSD がいっぱいになったか、プールがクォータに達したため、Ceph は書き込みを受け付けません。書き込みを行うゲストは応答しなくなります。',
  'ceph.remedyFull':
    'OSD を追加するか、クォータを引き上げてください。データを削除するには、ceph osd set-full-ratio 0.97 で上限を一時的に引き上げ、削除後に 0.95 に戻してください。',
  'ceph.healthFlags': 'フラグによって、障害時の動作やリクエストの処理が変更されています。',
  'ceph.remedyFlags':
    'フラグが不要になったら、Ceph のページで解除してください。クラスタ全体のフラグを Ryokan が自動的に解除することはありません。',
  'ceph.remedyOsdFlags':
    'メンテナンスとローリングアップデートが設定した noout フラグは、終了時に解除されます。その他のフラグは、ceph health detail で名前を確認し、ceph osd unset-group FLAG NAME で解除してください。',
  'ceph.healthTooFewOsds': 'プールのコピー数に対して、OSD の数が足りません。',
  'ceph.remedyTooFewOsds': 'pveceph osd create で、3 台以上のノードに OSD を作成してください。',
  'ceph.healthInactive':
    '一部のデータを読み書きできません。そのデータにアクセスするゲストは応答しなくなります。',
  'ceph.remedyInactive':
    '停止している OSD を起動してください。最新のコピーがそこにしかない可能性があるため、OSD を削除したり min_size を下げたりしないでください。',
  'ceph.healthDegraded': '一部のデータのコピー数が不足しています。',
  'ceph.remedyDegraded':
    'OSD が動作しているノードの数が足りていれば、Ceph が自動的にコピーを復元します。それまでは、ほかの OSD やノードを停止しないでください。',
  'ceph.healthUnfound': '動作中のどの OSD にも、一部のデータの最新のコピーがありません。',
  'ceph.remedyUnfound':
    '最近まで動作していた OSD をすべて起動し、そのディスクを保管してください。起動できない場合は、影響を受けたゲストをバックアップからリストアしてください。',
  'ceph.healthDamaged': 'データのコピーに破損または欠落が見つかりました。',
  'ceph.remedyDamaged':
    'ディスクの SMART の値を確認してから、不整合のある配置グループごとに ceph pg repair ID を実行してください。',
  'ceph.healthFailingDisk': 'OSD のディスクに故障の兆候があります。',
  'ceph.remedyFailingDisk': 'SMART の値とカーネルログを確認し、Ceph のページでディスクを交換してください。',
  'ceph.healthScrubs': 'Ceph によるデータの検証が遅れています。',
  'ceph.remedyScrubs':
    'noscrub または nodeep-scrub フラグが設定されている場合は、解除してください。リカバリの直後であれば、自動的に解消します。',
  'ceph.healthSlow': 'Ceph への一部のリクエストに非常に時間がかかっています。',
  'ceph.remedySlow':
    'Ceph のページで OSD のレイテンシを比較して遅いディスクを探し、Ceph のネットワークも確認してください。',
  'ceph.healthNetwork': 'Ceph のデーモン間のネットワークが遅いか、切断されています。',
  'ceph.remedyNetwork':
    'リンクとファイアウォールを確認し、すべてのノードとスイッチで MTU が同じであることを確認してください。',
  'ceph.healthOsdAddress': 'OSD のアドレスが、Ceph のパブリックネットワークの範囲外です。',
  'ceph.remedyOsdAddress':
    '/etc/pve/ceph.conf の public_network を修正してから、モニタと該当する OSD を 1 つずつ再起動してください。',
  'ceph.healthPgCount': '配置グループの数が、データ量または OSD の数に合っていません。',
  'ceph.remedyPgCount':
    'pveceph pool set NAME --pg_autoscale_mode on を実行すると、Ceph が自動的に調整します。調整中はデータが移動します。',
  'ceph.healthUnevenPgCount':
    'プールの配置グループの数が 2 のべき乗ではないため、データの分布に偏りがあります。',
  'ceph.remedyUnevenPgCount':
    'pveceph pool set NAME --pg_num 128 のように、最も近い 2 のべき乗を設定してください。変更するとデータが移動します。',
  'ceph.healthNoRedundancy':
    'データのコピーが 1 つしかないプールがあります。ディスクが 1 台故障すると、そのプールのデータは失われます。',
  'ceph.remedyNoRedundancy':
    'pveceph pool set NAME --size 3 を実行し、Ceph の復旧後に pveceph pool set NAME --min_size 2 を実行してください。',
  'ceph.healthNoApplication': 'アプリケーションが設定されていないプールがあります。',
  'ceph.remedyNoApplication':
    'ゲストのディスク用であれば、pveceph pool set NAME --application rbd を実行してください。',
  'ceph.healthCrash': '最近、Ceph のデーモンがクラッシュしました。',
  'ceph.remedyCrash':
    'ceph crash ls-new と ceph crash info ID でレポートを確認してから、ceph crash archive-all で確認済みにしてください。',
  'ceph.healthFsDown':
    'CephFS のアクティブなメタデータサーバが不足しているため、ファイルにアクセスできないことがあります。',
  'ceph.remedyFsDown':
    'pveceph start でメタデータサーバを起動するか、pveceph mds create で作成してください。',
  'ceph.healthNoStandby': 'アクティブなメタデータサーバの障害時に引き継ぐスタンバイがありません。',
  'ceph.remedyNoStandby': '別のノードで pveceph mds create を実行してください。',
  'ceph.healthOldDaemons': 'Ceph のデーモンのバージョンが揃っていません。',
  'ceph.remedyOldDaemons':
    'すべてのノードをアップデートしてから、Ceph のページでモニタ、マネージャ、OSD、メタデータサーバの順に再起動してください。',
  'ceph.healthPaused':
    'pause フラグが設定されているため、Ceph 上にディスクがあるすべてのゲストの I/O が停止しています。',
  'ceph.remedyPaused': '「pveceph flags set --pause 0」で解除してください。',
  'ceph.healthUpgradeFinished':
    'すべての OSD が Ceph の新しいリリースで動作していますが、アップグレードが確定されていません。',
  'ceph.remedyUpgradeFinished':
    '新しいリリースの名前 (reef など) を指定して「ceph osd require-osd-release NAME」を実行してください。以後、古いリリースの OSD は参加できなくなります。',
  'ceph.healthInsecureIds': 'Ceph のモニタが、古いクライアントの使う安全でない再接続方式を許可しています。',
  'ceph.remedyInsecureIds':
    'すべてのクライアントをアップデートしてから、ceph config set mon auth_allow_insecure_global_id_reclaim false を実行してください。',
  'ceph.healthOther': 'Ceph が問題を報告しています: {0}',
  'ceph.remedyOther': 'ceph health detail を実行し、Ceph のドキュメントで {0} を調べてください。',
};
