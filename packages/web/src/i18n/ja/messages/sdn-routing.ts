/** Japanese messages about EVPN, fabrics and FRR. */
export const sdnRouting = {
  'sdnRouting.noAddress':
    'このノードには、コントローラ「{0}」のピアに接続できるアドレスがありません。ピア、ループバックインターフェース、ファブリックの設定を確認してください。',
  'sdnRouting.noLoopback':
    'コントローラ「{0}」のループバックインターフェースにアドレスがないため、{1} を使用します。アドレスを設定するか、この設定を削除してください。',
  'sdnRouting.noTunnelAddress':
    'ゾーン「{0}」には、このノードで IPv4 アドレスを持つコントローラが必要です。コントローラを確認するか、ゾーンの対象からこのノードを外してください。',
  'sdnRouting.noInterface':
    'ファブリック「{1}」のインターフェース「{0}」は存在しません。作成するか、ファブリックから削除してください。',
  'sdnRouting.noKey':
    'ファブリック「{1}」のインターフェース「{0}」には秘密鍵がありません。ファブリックでこのノードを保存し直すと生成されます。',
  'sdnRouting.frrMissing':
    'コントローラとファブリックには FRR が必要です。パッケージ「frr」と「frr-pythontools」をインストールしてから、「systemctl disable --now frr」を実行してください。',
  'sdnRouting.frrRunning':
    'このノードではすでに FRR が動作しています。同時に実行すると互いの経路が削除されます。独自の設定を /etc/frr/frr.conf.local に移してから、「systemctl disable --now frr」を実行してください。',
  'sdnRouting.frrStopped':
    'このノードでは FRR が動作していません。SDN の設定を適用し、ノードの状態を確認してください。',
  'sdnRouting.notStarted': 'FRR のサービス「{0}」が起動しませんでした。{1} を確認してください。',
  'sdnRouting.rejected': 'FRR がルーティングの設定を受け付けませんでした。次の設定を修正してください: {0}',
  'sdnRouting.unresponsive': 'FRR が応答しないため、経路が更新されていない可能性があります。',
  'sdnRouting.unresponsiveRemedy':
    'ノードの負荷を確認してください。この状態が続く場合は「kill -9 PID」を実行してください。サービスは自動的に再起動します。',
  'sdnRouting.notEvpn': '「{0}」はこのノードで EVPN を使用していません。',
};
