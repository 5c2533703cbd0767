/** Japanese messages about applying and probing software-defined networks. */
export const sdnNode = {
  'sdnNode.noBridge':
    'ゾーン「{0}」にはブリッジ「{1}」が必要です。ブリッジを作成するか、ゾーンの対象をほかのノードに限定してください。',
  'sdnNode.vlanNotCarried':
    'ブリッジ「{0}」のポートは、ゾーン「{1}」の次の VLAN を通しません: {2}。ブリッジの VLAN ID (bridge-vids) に追加してください。',
  'sdnNode.mtuAboveBridge':
    'ゾーン「{0}」の MTU が「{2}」の MTU {1} を超えているため、それより大きいパケットは失われます。ゾーンの MTU を下げるか、このインターフェースの MTU を上げてください。',
  'sdnNode.noUplink':
    'ゾーン「{1}」のブリッジ「{0}」に物理ポートがありません。ポートを追加するか、ブリッジを VLAN 対応にしてください。',
  'sdnNode.notInFabric':
    'ゾーン「{0}」には、ファブリック「{1}」でのこのノードのアドレスが必要です。アドレスを追加するか、ゾーンの対象をほかのノードに限定してください。',
  'sdnNode.mixedPeers':
    'ゾーン「{0}」に IPv4 と IPv6 のピアが混在していますが、トンネルで使える IP バージョンは 1 つだけです。各ノードのアドレスを同じバージョンで 1 つずつ指定してください。',
  'sdnNode.mtuTooLarge':
    'ゾーン「{1}」の MTU {0} は、ノード間のネットワークには大きすぎます。{2} 以下に設定してください。',
  'sdnNode.zoneType': 'ゾーン「{0}」の種類「{1}」は、このノードでは構成できません。',
  'sdnNode.hostBridge':
    'このノードには同じ名前のインターフェースがあるため、VNet「{0}」を使用できません。インターフェースの名前を変更するか、ゲストをほかのノードで実行してください。',
  'sdnNode.nameTaken':
    'ノードにはすでに「{0}」という名前のインターフェースがあります。VNet の名前またはタグを変更してください。',
  'sdnNode.nameTooLong':
    'インターフェース名「{0}」が 15 文字を超えています。ゾーンのブリッジを VLAN 対応にしてください。',
  'sdnNode.vlanInUse':
    'ノード自身が「{0}」を使用しているため、この VLAN に VNet を作成すると通信できなくなります。別のタグを選択してください。',
  'sdnNode.untaggedVlan':
    'VLAN {0} はブリッジ「{1}」のタグなし VLAN (PVID) のため、この VLAN に VNet を作成するとノードが通信できなくなります。ゲストをブリッジに直接接続するか、別のタグを選択してください。',
  'sdnNode.portTaken':
    'VNet「{0}」と「{1}」の両方がポート「{2}」を必要としていますが、このポートはどちらか一方でしか使用できません。一方の VNet またはそのゾーンのタグを変更してください。',
  'sdnNode.stackedInterface':
    'ノードのインターフェース「{0}」は、この変更で削除または再作成される「{1}」に依存しています。先にノードのネットワーク設定から「{2}」を削除するか、別のデバイスに移してください。',
  'sdnNode.notOnNode':
    'VNet「{0}」はこのノードでは使用できません。ノードをゾーン「{1}」に追加するか、別のネットワークを選択してください。',
  'sdnNode.macLearning':
    'bridge-disable-mac-learning は効果がありません。代わりにゲストのファイアウォールの MAC フィルタを使用してください',
  'sdnNode.notCreated': '次のインターフェースを起動できませんでした: {0}。{1}',
  'sdnNode.probeFailed': 'このノードでは VNet の疎通確認が実行されていません。',
  'sdnNode.notVlanAware':
    'VNet「{0}」は VLAN 対応ではありません。ネットワークデバイスから VLAN タグとトランクを削除してください。',
  'sdnNode.confirmsItself':
    'SDN の変更を試行中です。すべてのノードで読み込みが終わると、自動的に確定されます。',
  'sdnNode.foreignInterfaces':
    '/etc/network/interfaces.d/sdn にある次のインターフェースは SDN の設定にないため、適用すると削除されます: {0}。/etc/network/interfaces に移すか、このファイルから削除してください。',
  'sdnNode.locksOut':
    'サブネット {0} に接続元のアドレス {1} が含まれるため、ノードに接続できなくなります。別のサブネットを選択してください。',
  'sdnNode.shadows':
    'サブネット {0} を適用すると、ノードが通信している {1} に接続できなくなります。別のサブネットを選択してください。',
  'sdnNode.stateDamaged': 'ノードの SDN の状態が破損しています。クォーラムが得られ次第、再作成されます。',
  'sdnNode.oldVersion':
    'ノード「{0}」の Ryokan は SDN に対応していないバージョンです。ノードを更新するか、ゾーンの対象をほかのノードに限定してください。',
  'sdnNode.incomplete':
    'SDN の設定は保存されましたが、一部が反映されていません。ノードは再試行を続けます。{0}',
  'sdnNode.guestsKeepMtu':
    '次のゲストの MTU は変わらないため、{1} より大きい場合は VNet「{0}」がパケットを破棄します: {2}。ネットワークデバイスの「mtu」がそれより大きい場合は小さくするか削除し、ゲストをシャットダウンしてから起動し直してください。',
  'sdnNode.drifted': 'SDN のインターフェースからゲートウェイのアドレスが失われたか、MTU が設定と異なります。',
  'sdnNode.vnetInUse':
    'VNet「{0}」は削除の対象ですが、次のゲストが接続しています: {1}。ゲストを停止するか、別のネットワークに接続してください。',
  'sdnNode.needsIfupdown2':
    'プライベートネットワークを使うには、ホストネットワークを ifupdown2 で管理する必要があります。NAT ブリッジは ifupdown2 がなくても使えます。{0}',
  'sdnNode.migrationPending': '先に、保留中の ifupdown2 への移行を適用してください。',
  'sdnNode.lostTargets': '次のアドレスが応答しなくなりました: {0}',
  'sdnNode.checking': 'すべてのノードで設定を確認しています',
  'sdnNode.loading': '設定を読み込んで試行しています',
  'sdnNode.probing': '最大サイズのフレームで VNet の疎通を確認しています',
  'sdnNode.probed': '確認したノード間で最大サイズのフレームが届きました',
  'sdnNode.reverted': 'SDN の変更を元に戻しました。変更は保留中のままです。{0}',
  'sdnNode.slow': 'ノードでの設定の読み込みが時間内に終わりませんでした。',
  'sdnNode.loaded': '試行する設定を読み込みました',
  'sdnNode.applied': '適用しました',
  'sdnNode.unchanged': '変更はありません',
  'sdnNode.revertUnknown':
    'ノードから試行の終了が報告されていません。ノードのネットワークを確認してください。',
  'sdnNode.catchesUp':
    'ノード「{0}」には新しい設定がまだ適用されていません。可能になり次第、自動的に適用されます: {1}',
  'sdnNode.notProbed': 'ノード「{0}」の VNet の疎通を確認できませんでした: {1}',
  'sdnNode.largeFramesLost':
    '{0} と {1} の間で、小さいフレームは届きますが {2} バイトのフレームは届きません。該当する VNet: {3}。',
  'sdnNode.mtuRemedy':
    'ゾーン「{0}」の MTU を小さくするか、ノード間のインターフェースとスイッチの MTU を大きくしてください。',
  'sdnNode.framesLost': '{0} と {1} の間でフレームが届きません。該当する VNet: {2}。',
  'sdnNode.vlanRemedy':
    'スイッチがゾーン「{0}」の VLAN を転送していない可能性があります。両方のノードのポートで、タグ付き VLAN として許可してください。',
  'sdnNode.vxlanRemedy':
    '両方のノードがゾーン「{0}」のピアであること、およびノード間のファイアウォールが VXLAN (既定では UDP ポート 4789) を遮断していないことを確認してください。',
  'sdnNode.applyRemedy': '原因を取り除いてから、SDN の設定をもう一度適用してください。',
  'sdnNode.devicesDown': '存在しない、停止している、または切断されている SDN のインターフェースがあります。',
  'sdnNode.servicesFailed': 'VNet のパケットルール、DHCP、またはルーティングを構成できませんでした。',
  'sdnNode.outdated': 'ノードに現在の SDN の設定を適用できませんでした。',
  'sdnNode.noZone': 'ゾーン「{0}」はこのノードに存在しません。',
};
