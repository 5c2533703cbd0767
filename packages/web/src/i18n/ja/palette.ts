/** Japanese strings for the command palette. */
export const palette = {
  'palette.action': 'アクション',
  'palette.incomplete':
    '一部の設定またはマニュアルを読み込めませんでした。検索するには、ページを再読み込みしてください。',
  'palette.loading': '設定とマニュアルを検索しています…',
  'palette.manual': 'マニュアル',
  'palette.nothing': '該当する項目はありません',
  'palette.placeholder': 'ゲスト、ページ、設定、マニュアルを検索、またはコマンドを入力',
  'palette.results': '結果',
  'palette.tasks': 'タスクを表示',
  'palette.themeDark': 'ダークテーマに切り替え',
  'palette.themeLight': 'ライトテーマに切り替え',
  'palette.privateNetwork': 'プライベートネットワークを作成',
  'palette.protect': 'ゲストを保護',
  'palette.rebootNode': 'ノードを再起動',
  'palette.shutdownNode': 'ノードをシャットダウン',
  'palette.uploadIso': 'ISO イメージをアップロード',
} as const;
