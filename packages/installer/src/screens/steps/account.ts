/** Root password and email address. */
import { gap, note } from '../form/rows.ts';
import { checkField, errorIf, requireFilled, type Step, textField } from './step.ts';

export const account: Step = {
  title: (t) => t('Administrator', '管理者'),
  keys: { 'global.root-password': 'password', 'global.mailto': 'mailto' },
  placeholders: { password: 'placeholder', mailto: 'root@node.internal' },
  check: (context) => [
    ...requireFilled(context, 'password', 'mailto'),
    ...errorIf(
      context.draft.password !== context.draft.passwordAgain,
      'passwordAgain',
      context.t('The passwords do not match.', 'パスワードが一致しません。'),
    ),
  ],
  rows({ draft, t, hasKeyboardFailed }) {
    const kind = draft.showsPassword ? 'text' : 'secret';
    const wrongLayout = t(
      'Failed to activate the keyboard layout. Show the password to check what you type.',
      'キーボード配列を適用できませんでした。パスワードを表示して、入力内容を確認してください。',
    );
    return [
      note(
        t(
          'You log in as root with this password: in the Web UI, on the console and over SSH.',
          'Web UI、コンソール、SSH には、ユーザー root とこのパスワードでログインします。',
        ),
      ),
      ...(hasKeyboardFailed ? [note(wrongLayout, 'warning')] : []),
      gap,
      {
        ...textField(
          draft,
          'password',
          t('Password', 'パスワード'),
          t('From 8 to 64 characters.', '8 文字以上 64 文字以下で入力してください。'),
        ),
        kind,
      },
      { ...textField(draft, 'passwordAgain', t('Confirm password', 'パスワード (確認)')), kind },
      gap,
      textField(
        draft,
        'mailto',
        t('Email address', 'メールアドレス'),
        t(
          'Receives the alerts if you choose email in a later step.',
          '後のステップでメールを選ぶと、このアドレスにアラートが届きます。',
        ),
      ),
      gap,
      checkField(draft, 'showsPassword', t('Show the password', 'パスワードを表示')),
    ];
  },
};
