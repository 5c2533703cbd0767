/** Japanese messages about notifications. */
export const notification = {
  'notification.alertsRemedy':
    'ryokan notification setup を実行するか、「設定 → 通知」の質問に答えてください。',
  'notification.alertsRequired': '値を指定してください。',
  'notification.alertsTargetDisabled': 'ターゲット「{0}」は無効です。先に有効にしてください。',
  'notification.alertsTargetOrType':
    '既存のターゲットか、新しいターゲットの種類のどちらか一方を指定してください。',
  'notification.alertsUnconfirmed': '次の送信先にアラートが届くことは、まだ確認されていません: {0}',
  'notification.alertsUnrouted': 'バックアップ失敗のアラートを送信するマッチャーがありません。',
  'notification.alertsUntested':
    '「{0}」の現在の送信先には、テストメッセージがまだ送信されていません。ryokan notification setup --target {1} で送信してください。',
  'notification.alertsUnused': '種類「{0}」では、このオプションを使用しません。',
  'notification.badRule': '「{0}」は有効なルールではありません。例: {1}',
  'notification.exists': '「{0}」はすでに存在します。',
  'notification.installMailSystem':
    'postfix パッケージなど、ローカル配送ができるメールシステムをインストールしてください。',
  'notification.keepLocalMail':
    'root 宛てのメールは /etc/aliases または /root/.forward で転送されています。転送先に root を追加してください。',
  'notification.missing': '通知ターゲットまたはマッチャー「{0}」は存在しません。',
  'notification.noRecipient':
    'ターゲット「{0}」にメールアドレスがありません。ターゲットか、指定されたユーザーに入力してください。',
  'notification.noSystemMail':
    'マッチャーに system-mail が指定されていますが、デーモンのメールが root のメールボックスに届かない状態です。',
  'notification.notSent': '「{0}」によるメールを送信できませんでした: {1}',
  'notification.badBase64': '値が有効な base64 ではありません。',
  'notification.badExpression': '式が正しくありません。例: {0}',
  'notification.badPair': '値は name=NAME,value=BASE64 の形式で指定してください。',
  'notification.badTag': 'テンプレートの「{0}」に誤りがあります。',
  'notification.badUrl': '値が有効な HTTP または HTTPS の URL ではありません。',
  'notification.expressionAndRules':
    '式と「{0}」は同時に指定できません。どちらかのオプションを削除してください。',
  'notification.historyUnavailable': 'ノード「{0}」の履歴を読み取れません: {1}',
  'notification.httpStatus': 'サーバがステータス {0} を返しました。',
  'notification.invalidTarget': 'ターゲット「{0}」の設定に誤りがあります: {1}',
  'notification.matcherTargetMissing': 'マッチャーが、存在しないターゲット「{0}」を指定しています',
  'notification.noFailedDelivery': '失敗した配信「{0}」は、このノードに存在しません。',
  'notification.noSendmail':
    'ターゲット「{0}」に必要なプログラム {1} が、このノードにインストールされていません。',
  'notification.noSuchTarget': 'ターゲット「{0}」は存在しません。先に作成してください。',
  'notification.noTarget': '有効なターゲットを持つマッチャーがないため、通知は送信されません。',
  'notification.noToken': 'トークンが必要です。',
  'notification.oauthNoCode':
    'アドレスに認可コードが含まれていません。ログインしてアクセスを許可し、アドレス全体をコピーしてください。',
  'notification.oauthNoLogin':
    'ターゲット「{0}」はまだ認可されていません。Web UI でターゲットを編集してログインするか、「ryokan notification login-url」を使ってください。',
  'notification.oauthNoRefresh':
    'リフレッシュトークンが発行されませんでした。アプリケーションにオフラインアクセスを許可して、ログインし直してください。',
  'notification.oauthNotUsed':
    'ターゲット「{0}」は OAuth 2 を使っていません。先に auth-method を設定してください。',
  'notification.oauthOption': 'ターゲット「{0}」で OAuth 2 を使うには、オプション {1} が必要です。',
  'notification.oauthRefused':
    'プロバイダが「{0}」の OAuth 2 ログインを拒否しました ({1})。クライアントシークレットを確認するか、認可をやり直してください。',
  'notification.oauthRequired': 'OAuth 2 では必須です。',
  'notification.oauthUnavailable': '「{0}」の OAuth 2 トークンを取得できません: {1}',
  'notification.recipientsRefused': '「{0}」のメールサーバが、次の宛先を受け付けませんでした: {1}',
  'notification.recipientsRemoved': '次の宛先は、ターゲット「{0}」から削除されています: {1}',
  'notification.requestFailed': '「{0}」に通知できませんでした: {1}',
  'notification.secretForNewServer':
    '保存済みのシークレットは、新しいアドレスや安全性の低い接続には送信されません。次の値を再入力してください: {0}',
  'notification.secretTwice': 'シークレット「{0}」が重複しています。',
  'notification.secretUnknown': 'シークレット「{0}」には、まだ値がありません。',
  'notification.targetDisabled': 'ターゲット「{0}」は無効になっています。',
  'notification.targetInUse': 'ターゲット「{0}」は使用中です。先に次のマッチャーから外してください: {1}',
  'notification.templateInvalid': 'テンプレート「{0}」は反映されていません。',
  'notification.templateName':
    'ファイルは default フォルダに置き、名前を TYPE-subject.txt.hbs、TYPE-body.txt.hbs、TYPE-body.html.hbs のいずれかにしてください。使える種類: {0}',
  'notification.templatesRemedy':
    '内容を確認して「ryokan notification confirm-templates」を実行するか、ファイルを削除してください。',
  'notification.templatesUnconfirmed':
    '/etc/pve/notification-templates に、以前のリリースで保存された未使用のファイルがあります。',
  'notification.usersSkipped':
    'ターゲット「{0}」は、メールアドレスがないか存在しない次のユーザーには送信しません: {1}',
  'notification.usersUnreached': 'ターゲット「{0}」の一部のユーザーに通知が届きません。',
  'notification.usersRemedy': '該当するユーザーにメールアドレスを入力するか、ターゲットから外してください。',
  'notification.defaultMatcherDisabled':
    'マッチャー「{0}」が無効なため、「{1}」には通知が届きません。マッチャーを有効にするか、ターゲットを別のマッチャーに追加してください。',
  'notification.targetRemedy':
    '「設定 → 通知」でメールサーバか Webhook を追加し、動作しないターゲットは修正するか無効にしてください。',
  'notification.targetUnusable': 'ターゲット「{0}」に通知を送信できません。',
  'notification.templateTooLarge': 'テンプレートの出力が大きすぎます。',
  'notification.undelivered':
    '「{0}」への通知が {1} 件配信されていません。「設定 → 通知」の履歴を確認してください。',
  'notification.undeliveredRemedy':
    'ターゲットかそのサーバを修正してから、失敗した通知を履歴から再送してください。',
  'notification.matcherRemedy': '「設定 → 通知」でマッチャーを修正してください。',
  'notification.impossibleRules':
    'マッチャー「{0}」のルールを満たす通知はありません。複数の値のいずれかに一致させるには、warning,error のように 1 つのルールに列挙するか、いずれかのルールに一致すればよい設定にしてください。',
  'notification.matcherNeverMatches': 'マッチャー「{0}」からは通知が一切送信されません。',
  'notification.matcherUnknownName':
    'マッチャー「{0}」が、存在しないフィールドまたは種類を条件にしています。',
  'notification.unknownEventType': '種類が「{0}」の通知はありません。使用できる種類: {1}',
  'notification.unknownField': 'フィールド「{0}」を持つ通知はありません。使用できるフィールド: {1}',
  'notification.unknownType': 'ターゲット「{0}」の種類「{1}」には、このバージョンは対応していません。',
  'notification.unreadable': '{0} を読み取れません: {1}',
  'notification.unreadableFinding': '送信待ちの通知、または配信履歴を読み取れません。',
  'notification.unreadableRemedy': 'ファイルの内容を確認してから削除してください。',
};
