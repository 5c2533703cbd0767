/** Japanese messages about certificates and ACME. */
export const certificate = {
  'certificate.accountDamaged':
    'ACME アカウント「{0}」が破損しています。force オプションを指定して削除し、登録し直してください。',
  'certificate.accountExists': 'ACME アカウント「{0}」はすでに存在します。',
  'certificate.accountRemoved': 'ACME アカウント「{0}」を削除しました。',
  'certificate.accountUpdated': 'ACME アカウント「{0}」を更新しました。',
  'certificate.addingRecord': 'プラグイン「{1}」で TXT レコード {0} を追加しています。',
  'certificate.apiRequired': 'DNS プラグインにはプロバイダの指定が必要です。',
  'certificate.authorityExpired': 'このノードの認証局の有効期限が切れています。',
  'certificate.authorityExpires': 'このノードの認証局の有効期限は、あと {0} 日で切れます。',
  'certificate.authorityReplaced':
    'ノードの認証局を新しくしました。古い認証局を信頼していたブラウザとクライアントに {0} をインポートしてください。',
  'certificate.authorityPinned':
    'ペアリング済みのサイトが現在の認証局を信頼しているため、接続できなくなるおそれがあります: {0}。「pvenode cert reissue --authority 1 --force 1」を実行してから、「ryokan site invite」と「ryokan site pair」でペアリングし直してください。',
  'certificate.authorityRemedy':
    'ノードで「pvenode cert reissue --authority 1」を実行してください。その後、古い認証局を信頼していたクライアントに新しい {0} を登録してください。',
  'certificate.browserKey':
    'Chrome などのブラウザは、この種類の鍵では接続できません。RSA か、P-256 または P-384 の ECDSA を使ってください。',
  'certificate.browserUsage':
    '鍵用途が適切でないため、ブラウザはこの証明書を拒否します。digitalSignature と serverAuth を許可した証明書を取得してください。',
  'certificate.cannotRenew': '現在の ACME の設定では、このノードの証明書を更新できません。',
  'certificate.changedMeanwhile':
    'このタスクの実行中にカスタム証明書が変更されたため、変更後の証明書をそのまま使用します。',
  'certificate.damaged':
    'カスタム証明書 {0} が破損しています。force オプションを指定してアップロードまたは取得し直すか、削除してください。',
  'certificate.damagedRemedy':
    'pvenode cert set または pvenode acme cert order で、証明書をインストールし直してください。',
  'certificate.dataFormat': 'KEY=value 形式の行を base64 でエンコードして指定してください。',
  'certificate.dataName': '変数「{0}」はプラグインでは設定できません。',
  'certificate.directoryRequired': 'このノードには既定の ACME ディレクトリがありません。',
  'certificate.dnsAdvice':
    'DNS プロバイダの設定を確認するか、プラグインの検証までの待ち時間を長くしてください。',
  'certificate.domainFormat': '完全修飾ドメイン名',
  'certificate.duplicateDomain': 'ACME のドメイン「{0}」が重複しています。',
  'certificate.exists':
    'このノードにはすでにカスタム証明書があります。置き換えるには force オプションを指定してください。',
  'certificate.expired': 'このノードのカスタム証明書は有効期限が切れているため、ブラウザに拒否されます。',
  'certificate.chainExpired': 'このノードの中間証明書「{0}」は、有効期限が切れています。',
  'certificate.chainExpires': 'このノードの中間証明書「{0}」は、あと {1} 日で有効期限が切れます。',
  'certificate.chainRemedy': '認証局の最新の証明書チェーンを付けて、証明書をアップロードし直してください。',
  'certificate.chainRenewRemedy':
    'ノードで pvenode acme cert renew --force 1 を実行して、最新の証明書チェーンを取得してください。',
  'certificate.expires': 'このノードのカスタム証明書は、あと {0} 日で有効期限が切れます。',
  'certificate.httpAdvice':
    'ドメインがこのノードを指していることと、すべてのファイアウォールでポート 80 が許可されていることを確認してください。',
  'certificate.identityExpires': 'ノード証明書が、更新時期を過ぎても更新されていません。',
  'certificate.identityRemedy':
    'すべてのノードをオンラインにするか、不要になったノードを削除してください。その後、証明書は自動で更新されます。',
  'certificate.installed': '証明書をインストールしました (有効期限: {0})。',
  'certificate.invalidOption': 'ノードのオプション「{0}」が正しくありません: {1}',
  'certificate.joinRenamed':
    'クラスタには「{0}」という名前の別の ACME アカウントまたはプラグインがあります。このノードのものは「{1}」に名前を変更します。',
  'certificate.keyMismatch': '秘密鍵が証明書と一致しません。',
  'certificate.keyRequired': 'このノードにはまだカスタム証明書がないため、秘密鍵が必要です。',
  'certificate.linkBroken': 'シンボリックリンクとして設置された証明書は、リンク先がないため読み取れません。',
  'certificate.linkRemedy':
    'リンク先を元に戻すと、ノードは再びその証明書を使います。不要な場合は、リンクを削除してください。',
  'certificate.keyType':
    'この種類の鍵ではクライアントが接続できません。RSA か、曲線が P-256 または P-384 の ECDSA を使用してください。',
  'certificate.noAccount':
    'ACME アカウント「{0}」は存在しません。pvenode acme account register で登録してください。',
  'certificate.noAcmeSh':
    'DNS チャレンジに必要な acme.sh がインストールされていません。ノードで apt install acme.sh を実行してください。',
  'certificate.noChallenge': 'ACME サーバは {1} に対してチャレンジ {0} を提供していません。',
  'certificate.noDomains':
    'ノード「{0}」には ACME のドメインがありません。pvenode config set --acmedomain0 DOMAIN で追加してください。',
  'certificate.noPlugin': 'ACME プラグイン「{0}」は存在しません。',
  'certificate.noProvider':
    'インストールされている acme.sh には DNS プロバイダ「{0}」がありません。名前を確認するか、acme.sh を更新してください。',
  'certificate.noSavedFiles': 'ファイルが存在しません。',
  'certificate.none': 'このノードにはカスタム証明書がありません。先に証明書を取得してください。',
  'certificate.notDeactivated': 'アカウントを無効化できませんでした: {0}',
  'certificate.notDirectory':
    'この URL は ACME ディレクトリではありません (HTTP ステータス {0})。URL を確認してください。',
  'certificate.notDue':
    '証明書の有効期限まで 30 日以上あります。それでも更新するには force オプションを指定してください。',
  'certificate.notForBrowsers': 'このノードのカスタム証明書は、一部のブラウザで使用できません。',
  'certificate.notKey': '暗号化されていない PEM 形式の秘密鍵を指定してください。',
  'certificate.notPem': 'PEM 形式の証明書チェーンを指定してください。',
  'certificate.ordering': '{0} の証明書を要求しています。',
  'certificate.pluginDisabled': 'ACME プラグイン「{0}」はノード「{1}」では有効になっていません。',
  'certificate.pluginExists': 'ACME プラグイン「{0}」はすでに存在します。',
  'certificate.portInUse':
    'HTTP チャレンジ用のポート 80 を開けません: {0}。このポートを使用しているプログラムを停止するか、DNS プラグインを使用してください。',
  'certificate.recordFailed': 'ACME プラグイン「{0}」で TXT レコード {1} を変更できませんでした: {2}',
  'certificate.recordLeft': 'DNS プロバイダで TXT レコード {0} を削除してください: {1}',
  'certificate.retryLater': 'ACME サーバから、{0} 以降に再試行するよう求められました: {1}',
  'certificate.refused': 'ACME の要求に失敗しました: {0}',
  'certificate.registered': 'ACME アカウント「{0}」を登録しました: {1}',
  'certificate.removed': '証明書を削除しました。以後はノード自身の証明書を提示します。',
  'certificate.renewRemedy': '原因を取り除いてから、ノードで pvenode acme cert renew を実行してください。',
  'certificate.renewalFailed': 'このノードの証明書の自動更新に失敗しました。',
  'certificate.revoked': '証明書を失効させました。',
  'certificate.acmeShRemedy':
    'ノードで acme.sh をインストールまたはアップデートするか、DNS プラグインのプロバイダを修正してください。',
  'certificate.savedUnusable': '/etc/pve/local の pveproxy-ssl.pem と pveproxy-ssl.key を使用できません: {0}',
  'certificate.savedUnusableRemedy': '両方のファイルを修正するか、削除してください。',
  'certificate.savedUnused': '/etc/pve/local/pveproxy-ssl.pem の証明書は使われていません。',
  'certificate.savedUnusedRemedy':
    '使う場合は、ノードで「pvenode cert confirm」を実行してください。不要な場合は、証明書と秘密鍵を削除してください。',
  'certificate.settingsRemedy': 'ノードの ACME アカウント、ドメイン、プラグインを修正してください。',
  'certificate.termsRequired':
    'この認証局には利用規約があります: {0}。同意する場合は、この URL を tos_url に指定してください。',
  'certificate.unreachable': 'ACME サーバ {0} に接続できません: {1}',
  'certificate.unusable': 'この証明書は TLS に使用できません: {0}',
  'certificate.uploadRemedy': '新しい証明書をアップロードするか、ACME で取得してください。',
  'certificate.uploaded':
    '現在の証明書はアップロードされたものです。ACME の証明書で置き換えるには force オプションを指定してください。',
  'certificate.notYetValid': 'このノードのカスタム証明書は、{0} まで有効になりません。',
  'certificate.notYetValidRemedy':
    'ノードの時刻を確認してください。時刻が正しい場合は、現在有効な証明書をインストールしてください。',
  'certificate.validUntil': '有効期限: {0}',
  'certificate.validated': '{0} を検証しました。',
  'certificate.validationFailed': '{0} を検証できませんでした: {1}。{2}',
  'certificate.waiting': 'レコードが反映されるまで {0} 秒待ちます。',
};
