/** Service checks of guests. */
export const check = {
  'check.noAnswer': '{0} 秒以内に応答がありませんでした',
  'check.noProgram': 'チェックに使うプログラムがゲストにありません',
  'check.exitCode': 'コマンドが終了コード {0} で終了しました',
  'check.portClosed': 'ポート {0} に接続できません',
  'check.noResponse': 'ポート {0} から正常な {1} 応答がありません',
  'check.httpStatus': 'ポート {0} が HTTP ステータス {1} を返しました',
  'check.unreachable':
    'ノードからこのゲストだけに到達できるアドレスが不明です。VM の場合は、ゲストエージェントを有効にしてください',
  'check.noClient':
    'ノードからポートに到達できず、VM にも接続用のプログラムがありません。VM に curl と bash をインストールしてください',
  'check.waiting': 'ゲスト {1} のサービスチェックを最大 {0} 秒待ちます',
  'check.stopped': 'ゲストが停止しました',
  'check.notRun': 'チェックを実行できないため、サービスの状態は不明です: {0}',
  'check.failed': 'サービスが異常です: {0}',
  'check.notPassed': 'サービスチェックに成功していません',
  'check.startContinues': 'ゲスト {0} のサービスを待たずに起動を続けます: {1}',
  'check.warnUnhealthy':
    'サービスが異常です: {0}。ゲストのログを確認するか、オプションでサービスチェックを修正してください。',
  'check.warnUnknown':
    'サービスチェックを実行できません: {0}。原因を取り除くか、オプションでチェックを修正してください。',
  'check.bootedUnhealthy':
    'ゲストは起動しましたが、{0}。一時ゲストは通常のネットワークに接続されないため、チェックがネットワークを必要としている可能性もあります。',
  'check.passed': 'サービスチェックに成功しました',
  'check.portsMissing':
    '新しいプログラムは動作していますが、以前のプログラムの次のポートでまだ待ち受けていません: {0}。出力は「ryokan logs {1}」で確認してください。',
  'check.updateUnhealthy':
    '{0} 秒経過後も、{1}。出力は「ryokan logs {2}」で確認してください。時間が足りない場合は、--wait を長くして更新をやり直してください。',
  'check.repeated': '現在のプログラムがサービスチェックに失敗したため、もう一度チェックします',
  'check.updateUnconfirmed': '新しいイメージを維持しますが、{0}',
};
