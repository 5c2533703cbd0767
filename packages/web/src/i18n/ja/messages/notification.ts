/** Japanese messages about email notifications. */
export const notification = {
  'notification.badRule': '「{0}」は有効なルールではありません。例: {1}',
  'notification.exists': '「{0}」はすでに存在します',
  'notification.missing': '通知ターゲットまたはマッチャー「{0}」は存在しません。',
  'notification.noRecipient':
    'ターゲット「{0}」にメールアドレスがありません。ターゲットか、指定されたユーザーに入力してください。',
  'notification.notSent': '「{0}」によるメールを送信できませんでした: {1}',
};
