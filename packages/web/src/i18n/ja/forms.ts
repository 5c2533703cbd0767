/** Strings that all forms share. */
export const forms = {
  'form.checking': '確認しています…',
  'form.choose': '選択してください',
  'form.noChoices': '選択肢がありません',
  'form.notANumber': '数値を入力してください。',
  'form.notOffered': '{{value}} (利用不可)',
} as const;
