/** Japanese messages about the addresses and firewalls of VNets. */
export const sdnIpam = {
  'sdnIpam.taken':
    'IP「{0}」はすでに IPAM に登録されています。別のアドレスを指定するか、先にこのアドレスを解放してください',
  'sdnIpam.cloneUsesDhcp': '{0}: アドレス {1} は使用中のため、クローンでは DHCP を使用します',
  'sdnIpam.full':
    'VNet「{0}」に空きアドレスがありません。DHCP 範囲の拡張、サブネットの追加、またはアドレスの解放を行ってください',
  'sdnIpam.subnetInUse':
    'サブネットは使用中です: {0}。先にこれらのゲストを切断するか、別のサブネットを追加するか、ゾーンの DHCP を無効にしてください',
  'sdnIpam.releasedByApply': '削除を適用すると、次のアドレスが解放されます: {0}',
  'sdnIpam.noSubnet':
    '{0} はゾーン「{2}」の VNet「{1}」のホストアドレスではありません。サブネットと、ゾーンの IPAM の設定を確認してください。',
  'sdnIpam.isGateway': '{0} はゲートウェイです。変更するにはサブネットを編集してください。',
  'sdnIpam.otherMac': '{0} は {1} に割り当てられています。アドレスの一覧を確認してください。',
  'sdnIpam.badResponse': '応答の形式が正しくありません。',
  'sdnIpam.status': 'サーバは {0} にステータス {1} を返しました。',
  'sdnIpam.noDnsZone': 'サーバに {0} を含むゾーンがありません。',
  'sdnIpam.nameTaken':
    '{0} には Ryokan 以外で作成されたレコードがあります。そのレコードを削除するか、ゲストの名前またはアドレスを変更してください',
  'sdnIpam.serverFailed':
    'サーバ「{0}」を更新できませんでした。新しいゲストにアドレスや DNS 名が割り当てられない可能性があります。',
  'sdnIpam.serverRemedy': 'サーバの状態、URL、キーを確認してください。更新は 1 分ごとに再試行されます。',
  'sdnIpam.noAddress': 'ゲスト {0} にアドレスを割り当てられませんでした。',
  'sdnIpam.orphans': 'このデータセンターに存在しないゲストにアドレスが割り当てられています。',
  'sdnIpam.orphansRemedy': '使われていない場合は、IPAM で解放してください。',
  'sdnIpam.firewallOff': 'VNet のファイアウォールルールが適用されていません。',
  'sdnIpam.firewallRemedy': 'データセンターのファイアウォールを有効にしてください。',
  'sdnIpam.ruleInterface':
    'VNet のルールにはインターフェースを指定できません。送信元または宛先を指定してください。',
};
