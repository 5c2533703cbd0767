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
  'remote.noEncryption':
    'ディスク「{0}」は暗号化されていますが、移行先のクラスタは暗号化に対応していません。暗号化せずにマイグレーションするには、先にディスクを形式「raw」に移動してください。',
  'remote.uidTaken':
    '移動先のクラスタのゲスト {0} が uid「{1}」をすでに使用しています。新しい uid でマイグレーションするには、--allow-new-uid 1 を指定してください。',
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
  'remote.unconfirmedStopped':
    '移動先のクラスタから、ゲストの受け入れを確認できませんでした: {0}。{1} {2} は停止してロックしたままです。移動先のタスクが終了した後、移動先にゲストがあればそちらを使用してください。なければ、ここでロックを解除してください。',
  'remote.snapshotsLost':
    'スナップショットは別のクラスタに転送されないため、--delete を指定すると失われます: {0}。先にスナップショットを削除するか、--delete を付けずにマイグレーションしてください。',
  'remote.hostPaths':
    'ノードのデバイス、ファイル、ディレクトリは転送されず、移動先のクラスタでは同じパスが別のデータを指す可能性があります: {0}。切り離すか、移動先に同じ内容がある場合は shared=1 を設定してください。',
  'remote.pendingDropped':
    '保留中の変更は転送されませんでした。保留中の変更だけが参照するボリュームは、このノードに残ります。',
  'remote.originalLocked':
    'ゲストが二重に動作しないように、このノードに残る元のゲストはロックしたままにします。削除または使用するには、先に「{0}」を実行してください',
  'remote.staysLocked':
    '{0} {1} は、マイグレーション先のクラスタで実行中の可能性があるため、ロックされたままです。移動先に存在しない場合は「{2}」を実行してください',
  'remote.onbootReset': 'このノードに残る元のゲストは、ブート時に起動しないようにしました',
  'remote.cloudInitDropped':
    '移動先のクラスタは cloud-init ドライブを受け取れないため、移動先の「{0}」は空になります。VM を次に起動する前に、移動先で cloud-init ドライブを追加してください。',
};
