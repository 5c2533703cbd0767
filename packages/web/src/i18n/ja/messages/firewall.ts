/** Japanese messages about firewall rules, security groups, aliases and IP sets. */
export const firewall = {
  'firewall.groupExists': 'セキュリティグループ「{0}」はすでに存在します。',
  'firewall.noGroup': 'セキュリティグループ「{0}」は存在しません。',
  'firewall.groupNotEmpty': 'セキュリティグループ「{0}」は空ではありません。先にルールを削除してください。',
  'firewall.renamedGroupMissing': 'セキュリティグループ「{0}」は存在しません。',
  'firewall.groupTaken': 'セキュリティグループ「{0}」はすでに存在します。',
  'firewall.groupMissing': 'セキュリティグループ「{0}」は存在しません。',
  'firewall.inUse':
    '「{0}」はファイアウォールで使用中です: {1}。先にこれらの項目を変更または削除してください。',
  'firewall.moreUses': 'ほか {0} 件',
  'firewall.hiddenUses': '表示する権限のないルール',
  'firewall.ownerGuest': 'ゲスト {0}',
  'firewall.ownerNode': 'ノード {0}',
  'firewall.ownerVnet': 'VNet {0}',
  'firewall.ownerDatacenter': 'データセンター',
  'firewall.useInRule': 'ルール {0} ({1})',
  'firewall.useInGroup': 'セキュリティグループ「{0}」',
  'firewall.useInSet': 'IP セット「{0}」({1})',
  'firewall.implicitSetRenamed':
    'IP セット「{0}」は、この名前のときだけ通信をフィルタリングします。フィルタリングをやめるには、IP セットを削除してください。',
  'firewall.failsClosed':
    '{0} 修正されるまで、ノードへの管理アクセスを除き、該当する可能性のある通信はすべて遮断されます。',
  'firewall.mixedFamilies':
    '送信元と宛先で IPv4 と IPv6 が一致しないため、このルールは何も遮断しません。ルール、またはそのエイリアスや IP セットを修正してください。',
  'firewall.noOption': 'オプション「{0}」は存在しません。',
  'firewall.noAlias': 'エイリアスは存在しません。',
  'firewall.aliasExists': 'エイリアス「{0}」はすでに存在します。',
  'firewall.aliasMissing': 'エイリアス「{0}」は存在しません。',
  'firewall.setExists': 'IP セット「{0}」はすでに存在します。',
  'firewall.setNotEmpty': 'IP セット「{0}」は空ではありません。先にアドレスを削除してください。',
  'firewall.noSet': 'IP セット「{0}」は存在しません。',
  'firewall.setMissing': 'IP セット「{0}」は存在しません。',
  'firewall.setTaken': 'IP セット「{0}」はすでに存在します。',
  'firewall.noSuchSet': 'IP セット「+{0}」は存在しません。',
  'firewall.simulatedDevice': 'ゲスト {0} にネットワークデバイス {1} はありません。',
  'firewall.simulatedFamilies': '送信元と宛先は、IPv4 か IPv6 のどちらかにそろえてください。',
  'firewall.zeroPrefix': 'IP セットにプレフィックス長 0 のネットワークは追加できません。',
  'firewall.memberExists': 'アドレス「{0}」はすでに IP セットにあります。',
  'firewall.noMember': 'この IP アドレスまたはネットワークは IP セットにありません。',
  'firewall.noRule': '位置 {0} にルールはありません。',
  'firewall.fieldNotRemovable': '「{0}」はルールの省略可能な項目ではありません。',
  'firewall.ruleTypeNotAllowed': '種類が「{0}」のルールはここでは使用できません。使用できる種類: {1}',
  'firewall.forwardReject': '転送パケットには REJECT を使用できません。DROP を使用してください。',
  'firewall.groupRuleInterface':
    'セキュリティグループのルールにはインターフェースを指定できません。グループを挿入するルールに指定してください。',
  'firewall.notNetworkDevice':
    '「{0}」はゲストのネットワークデバイスではありません。net0、net1 などを指定してください。',
  'firewall.badInterface': '「{0}」はネットワークインターフェースの名前として正しくありません。',
  'firewall.groupWithMacro': 'セキュリティグループを挿入するルールにマクロは指定できません。',
  'firewall.unknownAction': 'アクション「{0}」は使用できません。使用できるアクション: {1}',
  'firewall.unknownMacro': 'マクロ「{0}」は存在しません。',
  'firewall.unknownLogLevel': 'ログレベル「{0}」は使用できません。使用できるログレベル: {1}',
  'firewall.unknownProtocol': 'プロトコル「{0}」は不明です。既知の名前かプロトコル番号を指定してください。',
  'firewall.unknownIcmpType': 'ICMP タイプ「{0}」は不明です。',
  'firewall.portsNeedProtocol':
    'ポートを指定するには、プロトコルを tcp、udp、sctp、dccp、udplite のいずれかにしてください。',
  'firewall.icmpTypeNeedsProtocol': 'ICMP タイプを指定するには、プロトコルを icmp か icmpv6 にしてください。',
  'firewall.badPortRange': '「{0}」はポートの範囲として正しくありません。例: 8000:8080',
  'firewall.badPort':
    '「{0}」はポートとして正しくありません。0 から 65535 の番号か、/etc/services にあるサービス名を指定してください。',
  'firewall.setNotAlone':
    '「{0}」: IP セットはほかのアドレスと一緒に指定できません。アドレスを IP セットに追加してください。',
  'firewall.badAddress':
    '「{0}」はアドレス、ネットワーク、アドレス範囲、エイリアス、IP セット (+名前) のいずれでもありません。',
  'firewall.badMember':
    '「{0}」は IP セットに追加できません。アドレス、ネットワーク、エイリアスのいずれかを指定してください。',
  'firewall.notApplied':
    'ファイアウォールのルールを適用できませんでした。以前のルールが引き続き有効です: {0}',
  'firewall.noConnectionTracking':
    'カーネルがゲストの接続を追跡できません。モジュール nf_conntrack_bridge か br_netfilter が必要です。',
  'firewall.lockOutNdp':
    'この変更を行うとノードに接続できなくなります。NDP がないと、{0} から IPv6 でノードに接続できません。先にマクロ NeighborDiscovery を許可するか、ノードのコマンドラインで変更してください。',
  'firewall.lockOut':
    'この変更を行うと、{0} からノードのポート {1} に接続できなくなります。先に自分のネットワークを IP セット「management」に追加するか、ノードのコマンドラインで変更してください。',
  'firewall.problemInLine': '{0} {1} 行目: {2}',
  'firewall.noReject':
    'REJECT は DROP として動作します: このノードのカーネルに nft_reject_bridge がありません',
  'firewall.rejectOutboundOnly':
    '受信パケットの REJECT は DROP として動作します: ブリッジ上でカーネルが拒否できるのは、ゲストが送信するパケットだけです',
  'firewall.skipped': 'ファイアウォール: 次のルールをスキップしました。ほかのルールは有効です: {0}',
  'firewall.problem': 'ファイアウォール: {0}',
  'firewall.problemAt': '{0}: {1}',
  'firewall.invalidPolicy': '{0}: {1} の値「{2}」は {3} のいずれでもないため、{4} を使用します',
  'firewall.inSet': 'IP セット {0}: {1}',
  'firewall.optionSyntax': 'オプションは「name: value」の形式で指定します。',
  'firewall.aliasSyntax': 'エイリアスは「name address」の形式で指定します。',
  'firewall.notAddress': '「{0}」はアドレスでもネットワークでもありません。',
  'firewall.inField': '{0}: {1}',
  'firewall.unknownSection': '不明なセクションです',
  'firewall.notLogged':
    'パケットはログに記録されません: {0}。パッケージ ulogd2-json がインストールされているか確認してください。',
  'firewall.ruleStart': 'ルールは「{0}」ではなく、IN、OUT、FORWARD、GROUP のいずれかで始めてください。',
  'firewall.noAction': 'アクションがありません。',
  'firewall.unknownOption': '「{0}」は不明なオプションです。',
  'firewall.noValue': '「{0}」の値がありません。',
  'firewall.changeReverted':
    '新しいファイアウォールルールでは、新しい接続でノードに到達できなかったため、変更を元に戻しました。',
  'firewall.noHelper': '{0}: このノードのカーネルには {1} 用の接続追跡ヘルパーがありません',
  'firewall.limitNotSet': '{0} を {1} に設定できませんでした: {2}',
  'firewall.needsAdministrator':
    'データセンターのファイアウォールが無効です。管理者に有効化を依頼してください。',
  'firewall.needsDatacenter':
    'データセンターのファイアウォールが無効です。有効にすると、ノード ({0}) とほかのゲスト ({1}) の通信も制限されます。続行するには --datacenter 1 を付けてください。',
};
