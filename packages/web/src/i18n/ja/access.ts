/** Japanese strings for users, tokens, groups and permissions. */
export const access = {
  'access.add': '追加',
  'access.again': 'パスワード (確認)',
  'access.comment': 'コメント',
  'access.different': 'パスワードが一致しません。',
  'access.enabled': '有効',
  'access.newPassword': '新しいパスワード',
  'access.ownPassword': '自分のパスワード',
  'access.passwordHelp': '8 ～ 64 文字。',
  'access.removeTitle': '{{name}} を削除しますか?',
  'access.secretKept': 'シークレットを控えました',
  'comment.firstUser': '初回起動時に作成',
  'comment.mailToRoot': 'root@pam へのメール',
  'comment.pam': 'Linux PAM 認証',
  'comment.pve': 'Ryokan 認証サーバ',
} as const;
