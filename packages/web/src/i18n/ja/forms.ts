/** Strings that all forms share. */
export const forms = {
  'form.checking': '確認しています…',
  'form.choose': '選択してください',
  'form.noChoices': '選択肢がありません',
  'form.notANumber': '数値を入力してください。',
  'form.notOffered': '{{value}} (利用不可)',
  'guest.byId': 'ゲスト {{vmid}}',
  'haRequest.failed': '{{name}}: HA が要求を実行できませんでした',
  'haRequest.hamigrate': '{{name}} を {{node}} に移動しました',
  'haRequest.hastart': '{{name}} が {{node}} で起動しました',
  'haRequest.hastop': '{{name}} が停止しました',
  'haRequest.open': 'HA の状態を表示',
  'haRequest.sent': 'HA が要求を受け付けました。完了すると改めてお知らせします。',
  'haRequest.unfinished': '{{name}}: HA はまだ要求を実行していません',
} as const;
