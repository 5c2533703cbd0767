/** Japanese strings for the create-container wizard. */
export const containerWizard = {
  'newct.busy': 'コンテナを作成しています…',
  'newct.catalogue': 'テンプレートカタログ',
  'newct.chooseTemplate': 'テンプレートを選択',
  'newct.coresHelp': 'コンテナが使用できる CPU コアの数。空欄の場合は無制限です。',
  'newct.dns': 'DNS',
  'newct.dnsHelp': '空欄の場合はノードの設定を使用します。',
  'newct.failed': 'コンテナを作成できませんでした',
  'newct.gateway4': 'IPv4 ゲートウェイ',
  'newct.gateway6': 'IPv6 ゲートウェイ',
  'newct.hasKeys_other': 'SSH 鍵 {{count}} 個',
  'newct.hasNoLogin': 'パスワードも SSH 鍵もなし',
  'newct.hostnameHelp': '既定値: {{name}}',
  'newct.ipv4Cidr': 'IPv4 アドレス/プレフィックス長',
  'newct.ipv6Cidr': 'IPv6 アドレス/プレフィックス長',
  'newct.isPrivileged': '特権',
  'newct.isUnprivileged': '非特権',
  'newct.isolation': 'セキュリティ',
  'newct.login': 'root のログイン',
  'newct.loginMaybe': 'パスワードと SSH 鍵が適用されない場合があります',
  'newct.loginMaybeHelp':
    'これはアプリケーションイメージです。パスワードと SSH 鍵は、対応するディストリビューションがイメージに含まれている場合にのみ設定されます。設定できなかった場合は、タスクに警告が表示されます。',
  'newct.memoryText': '{{memory}}、スワップ {{swap}}',
  'newct.nestingRoot': '特権コンテナのネストを有効にできるのは root@pam だけです。',
  'newct.noLogin':
    'パスワードまたは SSH 鍵がないと、コンテナにログインできません。アプリケーションイメージにはどちらも不要です。',
  'newct.noTemplate': 'テンプレートがありません。下から追加してください。',
  'newct.off': 'オフ',
  'newct.on': 'オン',
  'newct.privilegedTitle': '特権コンテナはノードから分離されません',
  'newct.privilegedWarning':
    'コンテナの root は、ノードの root でもあります。コンテナから抜け出したプロセスは、ノードを完全に制御できます。ノード自体と同じように信頼できるソフトウェアにのみ使用してください。',
  'newct.source': 'ソース',
  'newct.swapHelp': 'メモリが不足したときに使用されます。',
  'newct.template': 'テンプレート',
  'newct.templateGone': '{{template}} は存在しません。別のテンプレートを選択してください。',
  'newct.templateHelp': 'ディストリビューションのテンプレートと OCI イメージ (.tar)。',
  'newct.unprivilegedHelp':
    'コンテナの root は、ノードの非特権ユーザーに対応付けられます。後から変更できません。',
  'newct.unprivilegedOnly':
    'コンテナの root は、ノードの非特権ユーザーに対応付けられます。特権コンテナを作成する権限がありません。',
  'newct.withNesting': 'ネスト',
} as const;
