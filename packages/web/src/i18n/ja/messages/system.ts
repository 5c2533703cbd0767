/** Japanese messages about the services, time and power of a node. */
export const system = {
  'system.builtInCluster': 'Ryokan: クラスタ通信 (etcd)',
  'system.builtInDaemon': 'Ryokan: API デーモン',
  'system.builtInFirewall': 'Ryokan: ファイアウォール',
  'system.builtInFirewallLog': 'Ryokan: ファイアウォールのログ',
  'system.builtInGateway': 'Ryokan: Web ゲートウェイ',
  'system.builtInHaAgent': 'Ryokan: HA エージェント',
  'system.builtInHaManager': 'Ryokan: HA マネージャ',
  'system.builtInScheduler': 'Ryokan: ジョブスケジューラ',
  'system.builtInSpice': 'Ryokan: SPICE プロキシ',
  'system.builtInStatus': 'Ryokan: 状態とメトリクス',
  'system.builtInStore': 'Ryokan: 設定ストア',
  'system.builtInVmMonitor': 'Ryokan: VM の監視',
  'system.chronyIgnoresSources':
    'chrony は時刻サーバの設定を読み込みません。/etc/chrony/chrony.conf に「sourcedir /etc/chrony/sources.d」の行を追加してください。',
  'system.clusterService':
    'クラスタ通信の起動と停止は Ryokan が自動で行います。状態は「pvecm status」で確認できます。',
  'system.essentialService':
    'サービス「{0}」は Ryokan の一部のため、単独では停止できません。ノードを停止するには、そのノードで「ryokan down」を実行してください。',
  'system.invalidBatch':
    '「method」(GET、POST、PUT、DELETE)、「path」、省略可能な「args」を持つオブジェクトの JSON 配列を指定してください。',
  'system.invalidHostsLine':
    '{0} 行目が IP アドレスで始まっていません。ファイル名ではなく、/etc/hosts の内容全体を指定してください。',
  'system.lxcfsStopped':
    '実行中だったコンテナは、再起動するまで /proc/meminfo などのファイルを読み取れません。',
  'system.noSystemd':
    'このマシンでは systemd が動作していないため、ここでは OS のサービスを表示、変更できません。マシンの init システムのツールを使用してください。',
  'system.noTimeService':
    'このノードには chrony も systemd-timesyncd もインストールされていません。「apt install chrony」を実行してください。',
  'system.noWakeAddress':
    '「{0}」には Wake-on-LAN の MAC アドレスが設定されていません。そのノードの実行中に、「pvenode config set --wakeonlan MAC」で設定してください。',
  'system.notInBatch': '「{0}」は一括実行できません。個別のリクエストとして送信してください。',
  'system.notService':
    'このノードは systemd のサービスとして動作していないため、自身を再起動できません。「ryokan down」と「ryokan up」を実行してください。',
  'system.notStarted': '{0} は起動しませんでした。原因は「systemctl status {1}」で確認できます。',
  'system.notSynchronized':
    '時刻が同期されていません。スケジュール、ワンタイムコード、クラスタには正確な時刻が必要です。',
  'system.noClockUpdate': 'カーネルの報告によると、しばらくの間、時刻サービスによる補正が行われていません。',
  'system.syncRemedy':
    'chrony をインストールするか、「pvenode time-sync set --enable 1 --ntp-servers NAME」で到達可能なサーバを設定してください。',
  'system.nothingToDo':
    'サービス「{0}」は Ryokan の一部です。すでに実行中で、変更は再読み込みなしで適用されます。',
  'system.restartsNode': 'Ryokan のすべてのサービスを再起動します。ゲストは動作を続けます。',
  'system.serviceMissing': 'サービス「{0}」はこのノードにインストールされていません。',
  'system.sharedMachine':
    'このノードはマシンをほかのノードと共有しているため (データが通常のフォルダにありません)、マシンのサービスを変更しません。systemctl を使用してください。',
  'system.unknownZone': 'タイムゾーン「{0}」は存在しません。Asia/Tokyo や UTC などの名前を指定してください。',
  'system.wakeFailed':
    'Wake-on-LAN パケットを送信できませんでした ({0})。送信元ノードのオプション wakeonlan の bind-interface と broadcast-address を確認してください。',
  'system.wakeSelf': '「{0}」はこのノード自身です。クラスタのほかのノードにリクエストを送信してください。',
};
