/** Japanese messages about bridges, VLANs and guest network devices on the node. */
export const network = {
  'network.proxyFailed': 'HTTP プロキシを使用できません: {0}',
  'network.proxyLogin':
    'HTTP プロキシがステータス 407 を返しました。データセンターのオプション http_proxy のユーザー名とパスワードを確認してください。',
  'network.noRoute': '{0} には、直接 ({1}) でもプロキシ経由 ({2}) でも接続できません',
  'network.proxyStatus': 'HTTP プロキシがステータス {0} を返しました。',
  'network.requestClosed': 'サーバが接続を閉じました。',
  'network.requestInvalidUrl': 'アドレスが有効な HTTP または HTTPS の URL ではありません。',
  'network.requestRefused': 'サーバが接続を拒否しました。',
  'network.requestTimeout': 'サーバが {0} 秒以内に応答しませんでした。',
  'network.requestUnknownHost': 'サーバの名前を解決できません。',
  'network.requestUntrusted': 'サーバの証明書を検証できません ({0})',
  'network.vmidTooLong':
    'VMID {0} は長すぎるため、ネットワークデバイス net{1} を作成できません。「{2}」は 15 文字を超えています。',
  'network.portFailed': 'ネットワークデバイス {0} をブリッジ「{1}」に作成できませんでした: {2}',
  'network.noPort': 'ネットワークデバイス {0} は存在しません。',
  'network.portNotChanged': 'ネットワークデバイス {0} を変更できませんでした: {1}',
  'network.notBridge': '「{0}」はこのノードのブリッジではありません。別のブリッジを選択してください。',
  'network.noBridge':
    'ブリッジ「{0}」はこのノードに存在しません。作成するか、別のブリッジを選択してください。',
  'network.trunksNeedVlanAware':
    'trunks={0}: ブリッジ「{1}」は VLAN に対応していません。VLAN 対応 (bridge-vlan-aware yes) にするか、trunks を削除してください。',
  'network.trunksOnSwitch':
    'trunks={0}: Open vSwitch ブリッジ「{1}」のゲストは、1 つの VLAN (tag) またはすべての VLAN に接続します。trunks を削除してください。',
  'network.rateUnsupported':
    'rate={0}: {1} の帯域制限を設定できませんでした。カーネルモジュール ifb、sch_tbf、sch_ingress、cls_u32、act_mirred が必要です: {2}',
  'network.portOfOtherNode':
    'ネットワークデバイス {0} は、このホストにある別のノード (データフォルダ {1}) のゲストが使用中です。別の VMID を使用するか、ノードごとにネットワーク名前空間を分けてください。',
  'network.vlanNameTooLong':
    'tag={0}: ブリッジ「{1}」の名前が長すぎて、この VLAN のブリッジを作成できません。ブリッジを VLAN 対応 (bridge-vlan-aware yes) にしてください。',
  'network.vlanOfNode':
    'tag={0}: ノードのインターフェース {1} がブリッジ「{3}」の VLAN {2} を使用しているため、この VLAN にゲストを接続するとノードの通信が切れます。ブリッジを VLAN 対応 (bridge-vlan-aware yes) にしてください。',
  'network.vlanNoPort':
    'tag={0}: ブリッジ「{1}」には VLAN {2} を送る物理ポートがなく、VLAN にも対応していません。VLAN 対応 (bridge-vlan-aware yes) にするか、VLAN タグを削除してください。',
  'network.vlanUnsupported':
    'tag={0}: このカーネルは VLAN デバイス (モジュール 8021q) に対応していません。ブリッジ「{1}」は VLAN 対応ではないため、VLAN デバイスが必要です。',
  'network.vlanBridgeFailed': 'ブリッジ「{1}」の VLAN {0} 用ブリッジを作成できませんでした: {2}',
  'network.otherNatBridge': 'このノードにはすでに NAT ブリッジ {0} ({1}) があります。先に削除してください。',
  'network.natBridgeFailed': 'NAT ブリッジ {0} を作成できませんでした: {1}',
  'network.notNatBridge': '「{0}」はこのノードの NAT ブリッジではありません。',
  'network.badBridgeName':
    '「{0}」は NAT ブリッジの名前として正しくありません。英字で始まる 15 文字以内の英数字とアンダースコアで指定してください。',
  'network.interfaceExists': 'ネットワークインターフェース {0} はすでに存在します。',
  'network.noFreeSubnet':
    '10.77.0.0/16 に空いているサブネットがありません。NAT ブリッジのサブネットを指定してください。',
  'network.badSubnet':
    '「{0}」は NAT ブリッジのサブネットとして正しくありません。プレフィックス長 16 から 29 のアドレスを指定してください。例: 10.77.0.1/24',
  'network.notHostAddress':
    '「{0}」はサブネットのネットワークアドレスかブロードキャストアドレスです。ブリッジのアドレスを指定してください。',
  'network.subnetInUse': 'サブネット {0} は、このノードが使用中の {1} と重なっています。',
  'network.dhcpPortInUse':
    '別の DNS サーバか DHCP サーバがすべてのアドレスで待ち受けているため、{0} の DHCP サーバを起動できませんでした: {1}',
  'network.dhcpFailed': '{0} の DHCP サーバを起動できませんでした: {1}',
  'network.ifaceExists': 'インターフェースはすでに存在します。',
  'network.ifaceMissing': 'インターフェースは存在しません。',
  'network.nameTooLong': 'ネットワークインターフェースの名前は {0} 文字以内で指定してください。',
  'network.vlanNoDevice': 'VLAN が使うインターフェースを指定してください。',
  'network.vlanIdInName': '名前「{0}」は VLAN ID {1} を表します。VLAN {2} には別の名前を使用してください。',
  'network.vlanNoId': 'VLAN ID を指定してください。',
  'network.badVlanId': '{0}: {1} は VLAN ID ではありません。1 から 4094 までを指定してください。',
  'network.noOpenVSwitch':
    "{0} には Open vSwitch が必要ですが、インストールされていません。ノードで 'apt install openvswitch-switch' を実行してください。",
  'network.otherType': '「{0}」の種類は {1} で、変更できません。削除してから作成し直してください。',
  'network.typeUnsupported': '種類「{0}」のインターフェースはここでは定義できません。',
  'network.otherManager':
    'このノードのネットワークは {0} が管理しているため、ここでは読み取り専用です。{0} で変更するか、ifupdown2 に移行してください。',
  'network.noInterfacesFile':
    'このノードには /etc/network/interfaces がないため、ネットワークはここでは読み取り専用です。',
  'network.noIfupdown2':
    'パッケージ ifupdown2 がインストールされていないため、このノードのネットワークはここでは読み取り専用です。変更するには、ノードで apt install ifupdown2 を実行してください。',
  'network.ifupdown2Daemon':
    'ifupdown2 がデーモンとして動作しており、設定を試験的に適用できないため、ネットワークは読み取り専用です。/etc/network/ifupdown2/ifupdown2.conf で use_daemon=no にしてください。',
  'network.unknownLine': '{1} の {0} 行目を解釈できません: 「{2}」。ノードでファイルを修正してください。',
  'network.unknownOption':
    '{0}: ifupdown2 は不明なオプション「{1}」を無視します。「{2}」の間違いではありませんか?',
  'network.includedAuto':
    '{0}: ifupdown2 は {1} の「inet6 auto」を無視します。このインターフェースを /etc/network/interfaces に移すと、自動的に変換されます。',
  'network.portTwice': '{0} は {1} と {2} の両方のポートになっています。',
  'network.portMissing': '{0} のポート {1} はこのノードに存在しません。',
  'network.portAddress':
    '{0} は {1} のポートですが、アドレスが設定されています。アドレスを {2} に移してください。',
  'network.emptyBond': 'ボンド {0} にポートがありません。',
  'network.bondPrimary': 'プライマリポート {0} はボンド {1} のポートではありません。',
  'network.mtuMismatch':
    '{0} の MTU は {1} ですが、その下の {2} は {3} です。先に {4} の MTU を設定してください。',
  'network.badAddress': '{0}: 「{1}」はアドレスではありません。',
  'network.gatewayOutside': '{0}: ゲートウェイ {1} は {2} のネットワークにありません。',
  'network.gatewaySelf': '{0}: ゲートウェイ {1} はこのインターフェース自身のアドレスです。',
  'network.addressOfNetwork':
    '{0}: {1} はネットワークアドレスまたはブロードキャストアドレスで、ホストには使用できません。',
  'network.notAuto': '{0} は自動起動しません。適用しても変更されません。',
  'network.dhcpWithIpv6':
    '{0}: ifupdown2 では、DHCP による IPv4 アドレスと固定の IPv6 アドレスを併用できません。固定の IPv4 アドレスを設定するか、IPv6 アドレスをルータから取得してください。',
  'network.vlanTwice': '{1} の VLAN {0} は {2} と {3} の両方で使用されています。',
  'network.vlanDeviceMissing': '{0} は {1} の VLAN ですが、{1} はこのノードに存在しません。',
  'network.secondVlanAware':
    'ifupdown2 が扱える VLAN 対応ブリッジは 1 つだけですが、{0} 個あります。ノードの /etc/network/ifupdown2/ifupdown2.conf で multiple_vlan_aware_bridge_support=1 にしてください。',
  'network.noAddress': 'アドレスを持つインターフェースがありません。ノードに接続できなくなります。',
  'network.addressTwice': 'アドレス {0} は 2 つのインターフェースで使用されています。',
  'network.gatewayTwice': 'ゲートウェイはすでにインターフェース「{0}」にあります。{1} には設定できません。',
  'network.noGateway':
    'ゲートウェイを持つインターフェースがありません。ノードには同じネットワークからしか接続できなくなります。',
  'network.clusterAddress':
    'クラスタのほかのノードは {0} でこのノードに接続しますが、このアドレスを持つインターフェースがなくなります。',
  'network.bridgeInUse': '実行中のゲストが接続している {0} が削除されます。',
  'network.devicesDisconnected': '次のネットワークデバイスは切断されています: {0}',
  'network.natBridgeRemoved': 'NAT ブリッジ {0} を削除しました',
  'network.bridgeCreated': 'ブリッジ {0} を {1}/{2} で作成しました',
  'network.natEnabled': 'NAT を有効にしました',
  'network.dhcpRange': 'DHCP の範囲: {0} から {1}',
  'network.trialRuns': '別のネットワーク変更を試験適用中です。先に確定するか元に戻してください。',
  'network.noChanges': '適用する保留中のネットワーク変更はありません。',
  'network.syntax': 'ifupdown2 がこの設定を受け付けません: {0}',
  'network.noTrial': 'このノードに試験適用中のネットワーク変更はありません。',
  'network.oldConnection': 'この接続は変更より前のものです。新しい接続で変更を確定してください。',
  'network.stillLoading': '新しいネットワーク設定を読み込んでいます。終わってから確定してください。',
  'network.notKept': '次の相手から応答がなくなったため、変更は確定されませんでした: {0}',
  'network.alreadyReverted': '変更はすでに元に戻されています。',
  'network.noAnswer': 'ネットワーク変更の試験適用プロセスが応答しませんでした。',
  'network.notApplicable': '保留中のネットワーク設定に誤りがあります: {0}',
  'network.reverted': 'ネットワークの変更を元に戻しました: {0}',
  'network.wrongCode': 'この確認コードはこのノードで有効でないか、期限が切れています。',
  'network.nothingToMigrate': 'このノードのネットワークはすでに ifupdown2 で管理されています。',
  'network.migrationNeedsIfupdown2':
    "パッケージ ifupdown2 がインストールされていません。先にノードで 'apt install ifupdown2' を実行してください。",
  'network.nothingToReturnTo': 'このノードは別のネットワーク管理プログラムから移行されていません。',
  'network.haNotDisarmed':
    '高可用性 (HA) を一時的に無効にできなかったため、ネットワークは変更されていません。ゲストのマイグレーションや復旧が終わってから、再試行してください。',
  'network.alreadyPinned': 'すべての物理ネットワークインターフェースの名前は、すでに固定されています。',
  'network.pinned': 'MAC アドレスに固定しました: {0}',
  'network.noDhcpClient':
    "パッケージ isc-dhcp-client がインストールされていないため、{0} は DHCP でアドレスを取得できません。ノードで 'apt install isc-dhcp-client' を実行してください。",
  'network.trialLoads': '新しい設定を読み込んでいます',
  'network.trialWaits': 'Web UI または「ryokan network keep」での確定を待っています',
  'network.trialRefused': '確定されませんでした: {0} が応答しません',
  'network.trialKept': '新しい設定を確定しました',
  'network.trialReverts': '以前の設定に戻します: {0}',
  'network.trialKilled': '試験適用のプロセスが強制終了されました',
  'network.revertRequested': '要求による',
  'network.notConfirmed': '時間内に確定されませんでした',
  'network.previousActive': '以前の設定に戻りました',
  'network.previousWithErrors': '以前の設定の読み込み中にエラーが発生しました: {0}',
  'network.restartedInTrial': '試験適用中にノードが再起動し、以前の設定で起動しました',
  'network.managerStarted': '{0} がネットワークを管理しています',
  'network.managerStopped': '{0} を停止しました',
  'network.guestReconnected': '{0} を {1} に接続し直しました',
  'network.guestNotReconnected': '{0} は接続されていません: {1}',
  'network.vlanReconnected': '{1} の VLAN {0} を {2} に接続しました',
  'network.forwardWaits':
    'ゲスト {1} へのポート {0} の転送設定は保持されますが、ゲストがプライベートネットワークか NAT ブリッジに接続されるまで機能しません。ネットワークを作成するか、別のネットワークに接続してください',
  'network.forwardNotPrivate':
    'ゲスト {0} は、プライベートネットワークにもノード {1} の NAT ブリッジにも接続されていません。先にネットワークデバイスをいずれかに接続してください。',
  'network.forwardPortUsed': 'ポート {0} はすでに転送されています。別のポートを指定してください。',
  'network.forwardRangeFull':
    '範囲 {0} のポートはすべて使用中です。転送を削除するか、範囲の拡大を依頼してください。',
  'network.forwardOutsideRange': '{0} の範囲のポートを指定してください。',
  'network.forwardLimit':
    'ゲスト {0} の転送ポート数は上限の {1} に達しています。先にいずれかを削除してください。',
  'network.anotherGuest': '別のゲスト',
  'network.gatewayConflict':
    '{0} は {1} のゲートウェイまたはノードのアドレスです。ゲストに設定すると、ネットワーク全体が通信できなくなるおそれがあります。別のアドレスを指定してください。',
  'network.addressConflict':
    '{2} のアドレス {1} は、すでに {0} が使用しています。両方を実行すると接続できなくなります。別のアドレスを指定してください。',
  'network.badPortRange': '1024 から 65535 のポートを、小さい番号から順に指定してください。',
  'network.noPortRange': '該当するポート範囲は委任されていません。',
  'network.noProbeNamespace': '検査用のネットワーク名前空間を作成できませんでした。',
  'network.foreignFilter':
    'ほかのプログラムのファイアウォールが、{0} のゲストの転送パケットを破棄しています: {1}',
  'network.foreignFilterRemedy':
    'そのファイアウォールで、これらのブリッジを出入りするパケットを許可するか (例: 「ufw route allow」)、該当のルールを削除してください。',
  'network.badPorts':
    '1 から 65535 のポート番号か、8000-8010 のように小さい番号を先にした範囲を指定してください。',
  'network.forwardCountsDiffer': 'ノードとゲストの範囲は、ポートの数を同じにしてください。',
  'network.forwardRangeShifted': '{0} ポートを超える範囲は、ノードとゲストで同じポート番号にしてください。',
  'network.forwardRangeOverLimit':
    'ゲスト {0} に転送できるポートは {1} 個までで、範囲内のポートはそれぞれ 1 個と数えます。範囲を小さくしてください。',
  'network.forwardNotNodeAddress':
    '{0} は使用できません。ノード {1} のループバック以外の IPv4 アドレスを指定し、そのノードにリクエストを送信してください。',
  'network.forwardAmbiguous': 'ポート {0} は複数のアドレスで転送されています。アドレスを指定してください。',
  'network.forwardPortOfNode': 'ポート {0} はノード自身が使用します。別のポートを指定してください。',
  'network.forwardPortTaken':
    'ポート {0} はすでにゲスト {1} に転送されています。別のポートを指定してください。',
  'network.forwardInRange':
    'ポート {0} は {1} の一部として転送されています。{1} をまとめて削除してください。',
  'network.forwardMissing': 'ノード {2} のポート {0}/{1} は転送されていません。',
  'network.connectThroughNode':
    '{0} にはノード {1} からのみ接続できるため、このコマンドにはそのノードへの SSH ログインが必要です。',
  'network.connectNoRoute':
    '{0} はプライベートネットワークのアドレスで、ノード {1} と同じネットワークのゲストからのみ接続できます。コンソールを使用してください。',
  'network.connectNoForward':
    '{0} にはノード {1} からのみ接続できます。お使いのコンピュータから接続するには、ポートを転送してください。',
  'network.connectAskForForward':
    '{0} にはノード {1} からのみ接続できます。コンソールを使用するか、ゲスト {2} へのポート転送を管理者に依頼してください。',
  'network.connectStopped': 'ゲストは停止中です。',
  'network.connectOnlyOnNode': 'このコマンドは、ノード {0} 上でのみ使用できます。',
  'network.connectNoDevice': 'ゲストにネットワークデバイスがありません。コンソールを使用してください。',
  'network.connectNoServer':
    'このゲストのイメージには SSH サーバがありません。コンソールを使用してください。',
  'network.connectNoAddress':
    'アドレスはまだ確認できていません。表示されない場合は、コンソールと、ネットワークに DHCP サーバがあることを確認してください。',
  'network.connectNoResponse':
    'SSH はまだ応答していません。ゲストが起動中か、SSH サーバがない可能性があります。',
  'network.connectNotReachable':
    'ゲスト {0} のアドレスを確認できないため、SSH で接続できません。ゲストが起動していることを確認してください。',
};
