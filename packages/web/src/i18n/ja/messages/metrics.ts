/** Japanese messages about metrics and their graphs. */
export const metrics = {
  'metrics.noSource': 'データソースを 1 つ以上指定してください (例: cpu)。',
  'metrics.tooManySources': '1 つのグラフに表示できるデータソースは {0} 個までです。',
  'metrics.unknownSource': 'データソース「{0}」は存在しません。',
  'metrics.noRrdtool':
    'グラフの作成に必要なパッケージ rrdtool がインストールされていません。ノードで apt install rrdtool を実行してください。',
};
