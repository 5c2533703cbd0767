/** Japanese messages about metrics and their graphs. */
export const metrics = {
  'metrics.cpuBusy': 'CPU の平均使用率 {0} %',
  'metrics.cpuIdle': '{1} vCPU に対し、通常のピークは {0} vCPU',
  'metrics.cpuWaits': '稼働時間の {0} % で CPU 待ちが発生',
  'metrics.memoryFull': 'メモリの平均使用率 {0} %',
  'metrics.memoryIdle': 'メモリ {1} に対し、ピークは {0}',
  'metrics.noSource': 'データソースを 1 つ以上指定してください (例: cpu)。',
  'metrics.tooManySources': '1 つのグラフに表示できるデータソースは {0} 個までです。',
  'metrics.unknownSource': 'データソース「{0}」は存在しません。',
  'metrics.noRrdtool':
    'グラフの作成に必要なパッケージ rrdtool がインストールされていません。ノードで apt install rrdtool を実行してください。',
  'metrics.credentialsRefused': 'サーバが認証情報を拒否しました (HTTP ステータス {0})',
  'metrics.httpStatus': 'サーバが HTTP ステータス {0} を返しました。',
  'metrics.invalidHeader': 'HTTP ヘッダに使用できない文字が含まれています。',
  'metrics.invalidOption': 'オプション {0} がないか、値が正しくありません',
  'metrics.notJsonObject': '値が文字列の JSON オブジェクトを base64 でエンコードして指定してください。',
  'metrics.notOfType': '「{0}」は種類 {1} のオプションではありません',
  'metrics.pointsRejected': 'サーバが {0} 個のデータポイントを拒否しました。',
  'metrics.requiredOption': '必須のオプション「{0}」は削除できません。',
  'metrics.secretForNewServer':
    '保存済みの値は、新しいアドレスや安全性の低い接続には送信されません。再入力するか、削除してください。',
  'metrics.serverExists': 'メトリクスサーバ「{0}」はすでに存在します。',
  'metrics.serverMissing': 'メトリクスサーバ「{0}」は存在しません。',
  'metrics.setAndDelete': '「{0}」の設定と削除を同時に行うことはできません。',
  'metrics.testFailed':
    'メトリクスサーバ「{0}」の接続テストに失敗しました: {1}。アドレスとプロトコルを確認するか、無効の状態で保存してください。',
  'metrics.undelivered': 'メトリクスサーバ「{0}」にメトリクスを送信できません。',
  'metrics.undeliveredRemedy':
    'サーバを確認するか、「設定 → メトリクス」で設定を修正するか無効にしてください。',
};
