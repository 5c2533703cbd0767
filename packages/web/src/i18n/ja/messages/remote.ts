/** Japanese messages about guest migration between clusters. */
export const remote = {
  'remote.commandFailed': '移動先のクラスタからの報告: {0}',
  'remote.connected': '移動先のクラスタに接続しました (プロトコルのバージョン {0})',
  'remote.endpoint':
    'target-endpoint には、ホストと API トークンが必要です: host=アドレス,apitoken=PVEAPIToken=ユーザー@レルム!ID=シークレット',
  'remote.ha':
    'HA で管理されている {0} は、別のクラスタへマイグレーションできません。先に HA から削除してください。',
  'remote.importFailed': '「{0}」を移動先に保存できませんでした: {1}',
  'remote.incomplete': 'ゲストを別のクラスタから最後まで受信できませんでした。',
  'remote.invalidTicket': 'トンネルのチケットが無効です。',
  'remote.moved': '{0} {1} は、移動先のクラスタの {2} になりました',
  'remote.noStorage': 'target-storage に、ストレージ「{0}」の移動先がありません。',
  'remote.noTunnel': 'トンネルを開けませんでした: {0}',
  'remote.outOfReach': 'このノードから「{0}」に接続する権限がありません。',
  'remote.refused': '移動先のクラスタが拒否しました: {0}',
  'remote.replicated':
    '{0} {1} はレプリケーションされています。先にレプリケーションジョブを削除してください。',
  'remote.running':
    '{0} {1} は実行中です。VM は --online 1、コンテナは --restart 1 を指定するか、先にシャットダウンしてください。',
  'remote.storages': 'target-storage には、移動先のクラスタのストレージを指定してください。',
  'remote.tunnelClosed': '移動先のクラスタがトンネルを閉じました。',
  'remote.unconfirmed':
    '移動先のクラスタから、VM の実行を確認できませんでした: {0}。VM {1} は一時停止してロックしたままです。移動先で実行中の場合は、ここで強制停止してください。そうでない場合は、ロックを解除して再開してください。',
};
