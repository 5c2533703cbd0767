/** Japanese messages about the configuration of software-defined networks. */
export const sdnConfig = {
  'sdnConfig.problem': '{0}「{1}」: {2}',
  'sdnConfig.missing': 'SDN の {0}「{1}」は存在しません',
  'sdnConfig.required': 'オプション「{0}」が必要です',
  'sdnConfig.noEffect': '「{1}」が設定されていないため、「{0}」は効果がありません',
  'sdnConfig.outside': '{0} はサブネット {1} の範囲外です',
  'sdnConfig.overlap': '{0} は {1} と重複しています。別のアドレスを指定してください',
  'sdnConfig.peersOrFabric': '「peers」と「fabric」のどちらか一方を設定してください',
  'sdnConfig.taken': '{0} {1} は {2}「{3}」でも使われています。別の値を指定してください',
  'sdnConfig.notEvpn': '「{0}」は EVPN コントローラではありません',
  'sdnConfig.tagInSimple': 'simple ゾーンでは VLAN タグを指定できません',
  'sdnConfig.vlanRange': 'VLAN タグは 1 から 4094 の範囲で指定してください',
  'sdnConfig.vlanAwareEvpn': 'EVPN ゾーンの VNet は VLAN 対応にできません',
  'sdnConfig.localIsolation':
    '「isolate-ports」で分離されるのは同じノード上のゲストだけです。すべてのゲストを分離するには VNet のファイアウォールを使ってください',
  'sdnConfig.notNetwork': '{0} はネットワークアドレスではありません。{1} のように指定してください',
  'sdnConfig.zoneWithSubnets':
    'サブネットがあるため、ゾーンを変更できません。先に「{0}」のサブネットを削除してください',
  'sdnConfig.vlanAwareSubnet': 'VLAN 対応の VNet にはサブネットを設定できません',
  'sdnConfig.gatewayReserved': 'サブネットの先頭と末尾のアドレスはゲートウェイに使えません',
  'sdnConfig.ipv6Mtu':
    'IPv6 のゲートウェイには 1280 以上の MTU が必要です。ゾーン「{0}」の MTU を大きくしてください',
  'sdnConfig.dnsFamily': 'DNS サーバには、サブネットと同じ IPv{0} のアドレスを指定してください',
  'sdnConfig.badRange': '{0} は有効な範囲ではありません。小さいアドレスから順に指定してください',
  'sdnConfig.notRouted':
    '{0} ゾーンではノードがルーティングを行わないため、「{1}」を指定しても何も設定されません。VNet 内にルータを用意してください',
  'sdnConfig.snatPrimary':
    '複数の出口ノードが同時に有効だと、SNAT の応答が届かないことがあります。ゾーンに「exitnodes-primary」を設定してください',
  'sdnConfig.badValue': 'ここでは「{0}」を「{1}」の値として使えません',
  'sdnConfig.otherProtocol': '「{0}」はプロトコル {1} では効果がありません',
  'sdnConfig.prefixLengths': '{0}: プレフィックス長は {1} <= ge <= le <= {2} を満たす必要があります',
  'sdnConfig.jumpBack': '「{0}」の値には、後続のエントリの位置を指定してください',
  'sdnConfig.callLoop': 'ルートマップの呼び出しが循環します',
  'sdnConfig.reservedName':
    'インターフェース名「{0}」は Linux で予約されています。別の名前を指定してください。',
  'sdnConfig.nameTaken':
    'ノード「{0}」にはすでにインターフェース「{1}」があります。別の名前を指定してください',
  'sdnConfig.hostVlan':
    'ノード「{0}」のインターフェース {1} が VLAN {2} を使用しているため、この VLAN は VNet に使えません。別の VLAN を指定してください',
  'sdnConfig.untaggedVlan':
    'VLAN {0} はノード「{2}」の {1} のタグなし VLAN (PVID) のため、この VLAN に VNet を作成するとノードが通信できなくなります。ゲストをブリッジに直接接続するか、別のタグを指定してください',
  'sdnConfig.usedByGuests':
    'ゲスト {0} がこのネットワークを使えなくなります。先に別のネットワークに接続してください',
  'sdnConfig.unknownType': '種類「{0}」には対応していません',
  'sdnConfig.otherType': '種類「{0}」にはオプション「{1}」がありません',
  'sdnConfig.noPrivateNetwork': 'プライベートネットワーク「{0}」は存在しません。',
  'sdnConfig.ambiguousLabel': 'ラベルが「{0}」のネットワークが複数あります。ID を指定してください。',
  'sdnConfig.labelTaken': '「{0}」という名前のプライベートネットワークはすでに存在します。',
  'sdnConfig.nameRequired': 'ネットワークの名前を指定してください。',
  'sdnConfig.privateSubnet': 'プレフィックス長が 8〜29 の未使用の IPv4 サブネットを指定してください。',
  'sdnConfig.runningDamaged':
    '/etc/pve/sdn/.running-config が破損しています。「ryokan sdn apply」を実行して作成し直してください',
  'sdnConfig.oneGateway':
    '「anycast-gateway」を設定したゾーンに置けるゲートウェイは、IPv4 と IPv6 で 1 つずつです。ゾーンを追加するか、サブネット間をルーティングする場合は EVPN を使用してください',
  'sdnConfig.exists': 'SDN の {0}「{1}」はすでに存在します。',
  'sdnConfig.cannotDelete':
    '「{0}」を削除できません。不明なオプションであるか、同じリクエストで値が指定されています。',
  'sdnConfig.builtInIpam': '組み込みの IPAM は削除できません。',
  'sdnConfig.inUse': '{0}「{1}」は {2}「{3}」で使われています。先にそちらを変更または削除してください。',
  'sdnConfig.locked':
    "SDN の設定はロックされています。正しいトークンを指定するか、'pvesh delete /cluster/sdn/lock --force 1' でロックを解除してください。",
  'sdnConfig.hasPending': '保留中の変更があります。適用または破棄するか、allow-pending を指定してください。',
  'sdnConfig.badLine': '/etc/pve/{1} の {0} 行目はどのセクションにも属していません',
  'sdnConfig.notApplied': '適用する前に SDN の設定を修正してください: {0}',
  'sdnConfig.appliedMeanwhile': '別のタスクが先に SDN の設定を適用しました。もう一度適用してください。',
  'sdnConfig.noEntry': 'プレフィックスリストにエントリ {0} は存在しません。',
  'sdnConfig.fixedProtocol':
    'ファブリック「{0}」は {1} を使っています。別のプロトコルを使うには、新しいファブリックを作成してください。',
  'sdnConfig.notInPool': 'ネットワーク「{0}」はプール「{1}」に含まれていません。',
  'sdnConfig.joinBlocked':
    'ゲスト {0} が使っている VNet「{1}」は、参加後のこのノードには存在しません。クラスタ側で作成して適用するか、ゲストをシャットダウンしてください',
  'sdnConfig.joinReplaces':
    'VNet は引き継がれません: {0}。参加後、ゲストはクラスタにある同名の VNet を使います。足りないものは作成し直してください',
};
