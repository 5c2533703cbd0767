/** English strings for users, tokens, groups and permissions. */
export const access = {
  'access.add': 'Add',
  'access.again': 'Confirm password',
  'access.comment': 'Comment',
  'access.different': 'The passwords do not match.',
  'access.enabled': 'Enabled',
  'access.newPassword': 'New password',
  'access.ownPassword': 'Your own password',
  'access.passwordHelp': '8 to 64 characters.',
  'access.removeTitle': 'Remove {{name}}?',
  'access.secretKept': 'I have saved the secret',
  'comment.firstUser': 'Created at first start',
  'comment.mailToRoot': 'Email to root@pam',
  'comment.pam': 'Linux PAM standard authentication',
  'comment.pve': 'Ryokan authentication server',
} as const;
