/** Japanese messages about users, permissions and logins. */
export const access = {
  'access.deleteGroupFailed': 'グループを削除できません: {0}',
  'access.deletePoolFailed': 'プールを削除できません: {0}',
  'access.baseDnMissing':
    'レルム「{0}」: ディレクトリからルートを取得できないため、base_dn を設定してください。',
  'access.beyondOwnRights': '{0} には、自分では付与できない権限があります。',
  'access.bindPasswordMissing': 'レルム「{0}」: bind_dn のパスワードが設定されていません。',
  'access.builtinRealm': 'レルム「{0}」はすでに存在します。種類が pam と pve のレルムは 1 つずつです。',
  'access.lastAdministrator':
    "この変更を行うと最後の管理者がログインまたは管理できなくなり、root@pam にもログイン用のパスワードがありません。先に別のユーザーに '/' のロール Administrator を付与するか、ノードで root のパスワードを設定してください。",
  'access.builtinRole':
    'ロール「{0}」は組み込みのため、変更も削除もできません。代わりに新しいロールを作成してください。',
  'access.certificateUnreadable': 'レルム「{0}」: {1}「{2}」を読み取れませんでした: {3}',
  'access.challengeExpired': 'チャレンジが不明か期限切れです。最初からやり直してください。',
  'access.claimMissing':
    'プロバイダからクレーム「{0}」が送られていません。username-claim と scopes を確認してください。',
  'access.directoryPassword': 'このレルムのパスワードは、ディレクトリ側で変更してください。',
  'access.directoryTooLarge':
    '{0} の「{2}」以下に {1} 件を超えるエントリがあります。base_dn か filter で対象を絞ってください。',
  'access.doesNotPropagate': '「{0}」は下位に継承されていません',
  'access.emailUnverified': 'このメールアドレスはプロバイダで確認されていません。',
  'access.factorUnsupported':
    '種類が「{0}」の二要素認証には対応していません。webauthn か totp を使用してください。',
  'access.fail2banRemedy':
    '{0} の pvedaemon.service を ryokan.service に置き換えて、fail2ban を再起動してください。',
  'access.fail2banUnit':
    'fail2ban はユニット pvedaemon.service を監視しているため、ログインの失敗を検出できません。',
  'access.foreignRealmSetting': '種類が {0} のレルムにこの設定はありません。',
  'access.groupExists': 'グループ「{0}」はすでに存在します。',
  'access.guestInOtherPool':
    'ゲスト {0} はすでにプール「{1}」に属しています。移すには allow-move を指定してください。',
  'access.guestInPool': 'ゲスト {0} はすでにプール「{1}」に含まれています。',
  'access.guestNotInPool': 'ゲスト {0} はプール「{1}」に含まれていません。',
  'access.hostPassword': 'ホストのアカウント (レルム pam) のパスワードを設定できるのは root@pam だけです。',
  'access.hostPasswordFailed': 'ホストのアカウント「{0}」のパスワードを設定できませんでした: {1}',
  'access.invalidFilter': 'レルム「{0}」: {1} は LDAP フィルタとして無効です: {2}',
  'access.invalidHostAccount': '「{0}」はホストのアカウント名として無効です。',
  'access.invalidHostPassword': 'ホストのアカウントのパスワードは、511 バイト以内の 1 行で指定してください。',
  'access.invalidIssuer':
    'レルム「{0}」: issuer-url がプロバイダの URL として無効です。https:// で始まる URL を指定してください。',
  'access.invalidPath': 'アクセス権のパス「{0}」は無効です。',
  'access.invalidRedirect': 'この Web UI の https:// の URL を、クエリなしで指定してください。',
  'access.invalidTotp': 'TOTP キーが無効です: {0}',
  'access.loginNotRecent':
    'この操作には {0} 分以内のログインが必要です (チケットの更新は含まれません)。もう一度ログインしてから実行してください。',
  'access.missingPrivilege': '権限がありません (パス {0}、必要な権限 {1})',
  'access.missingRealmSetting': '種類が {0} のレルムでは必須の設定です。',
  'access.noAuthorities': 'レルム「{0}」: capath「{1}」に CA 証明書が見つかりません。',
  'access.noFactor': 'ユーザー「{1}」に二要素認証「{0}」は登録されていません。',
  'access.noGroup': 'グループ「{0}」は存在しません。',
  'access.noParentPool': 'プール「{1}」の親プール「{0}」は存在しません。',
  'access.noPool': 'プール「{0}」は存在しません。',
  'access.noRealm': 'レルム「{0}」は存在しません。',
  'access.noRole': 'ロール「{0}」は存在しません。',
  'access.noServer': 'レルム「{0}」にサーバが設定されていません。server1 を設定してください。',
  'access.noSession': 'セッション「{0}」は存在しません。',
  'access.noSubject': 'ユーザー、グループ、トークンのいずれかを 1 つ以上指定してください。',
  'access.noToken': 'ユーザー「{1}」に API トークン「{0}」は存在しません。',
  'access.noUser': 'ユーザー「{0}」は存在しません。',
  'access.notDirectory':
    'レルム「{0}」はディレクトリではありません。対象は種類が ldap と ad のレルムだけです。',
  'access.notOpenId': 'レルム「{0}」の種類は openid ではありません。',
  'access.notPem': 'レルム「{0}」: {1}「{2}」は PEM 形式のファイルではありません。',
  'access.notResettable': '「{0}」は既定値に戻せません。指定できるのは comment、expire、privsep です。',
  'access.openIdExpired':
    'このログインは期限切れか、別の場所で開始されたものです。もう一度ログインしてください。',
  'access.openIdLimit':
    '自動作成できるユーザー数の上限 ({0}) に達しています。管理者に「{1}」の追加を依頼してください。',
  'access.openIdNameInvalid': '「{0}」はユーザー名として無効です: {1}',
  'access.openIdUnknownUser': 'ユーザー「{0}」は存在しません。管理者に追加を依頼してください。',
  'access.pamFailed': 'PAM でパスワードを確認できませんでした: {0} ({1})',
  'access.pamtesterMissing': 'パッケージ「pamtester」がインストールされているか確認してください',
  'access.passwordCost':
    '保存されているパスワードのハッシュの計算コストが高すぎます。パスワードを設定し直してください。',
  'access.passwordDamaged':
    '保存されているパスワードのハッシュが破損しています。パスワードを設定し直してください。',
  'access.passwordNeeded': 'この変更を確認するため、現在のパスワードを入力してください。',
  'access.passwordWrong': '現在のパスワードと一致しません。',
  'access.poolExists': 'プール「{0}」はすでに存在します。',
  'access.poolNotEmpty': 'プール「{0}」は空ではありません ({1})。',
  'access.providerPassword': 'このレルムのパスワードは、OpenID プロバイダ側で変更してください。',
  'access.rangeIncomplete': '{0} が「{2}」の属性「{1}」の値をすべては返しません。',
  'access.realmExists': 'レルム「{0}」はすでに存在します。',
  'access.realmNotRemovable': 'レルム「{0}」は組み込みのため削除できません。',
  'access.realmReason': 'レルム「{0}」: {1}',
  'access.realmWithoutPasswords': '種類が「{0}」のレルムはパスワードに対応していません。',
  'access.recoveryKeysExist':
    'ユーザー「{0}」にはすでにリカバリキーがあります。作り直すには先に削除してください。',
  'access.recoveryKeysFixed': 'リカバリキーは変更できません。削除だけが可能です。',
  'access.refused': 'アクセス権がありません ({0})',
  'access.reservedRoleName': 'ロール「{0}」: PVE で始まる名前は組み込みロール用に予約されています。',
  'access.roleBeyondOwn':
    'ロール「{0}」を割り当てるには、{1} に対する「Permissions.Modify」か、ロールのすべての権限が必要です: {2}',
  'access.roleExists': 'ロール「{0}」はすでに存在します。',
  'access.rootNotRemovable': 'ユーザー「{0}」は削除できません。',
  'access.rootStaysEnabled':
    'ユーザー「{0}」は無効化できず、有効期限も設定できません。ノードの緊急用アカウントです。',
  'access.securityKeyAnswerMissing': 'セキュリティキーの応答が必要です。',
  'access.securityKeyJson': 'セキュリティキーの応答には、ブラウザが返す JSON をそのまま指定してください。',
  'access.securityKeyNeedsName':
    'セキュリティキーの利用には、IP アドレス (「{0}」) ではなくホスト名が必要です。ホスト名で Web UI を開くか、データセンターのオプション「webauthn」を設定してください。',
  'access.securityKeyRejected': 'セキュリティキーの応答が拒否されました: {0}',
  'access.seeHostLog': 'ノードのシステムログを確認してください',
  'access.storageInPool': 'ストレージ「{0}」はすでにプール「{1}」に含まれています。',
  'access.storageNotInPool': 'ストレージ「{0}」はプール「{1}」に含まれていません。',
  'access.syncAttribute':
    'レルム「{0}」: sync_attributes で「{1}」は設定できません。設定できるのは {2} です。',
  'access.syncFoundNoGroup':
    'レルム「{0}」: グループが 1 つも見つからなかったため、既存のグループを残しました。group_dn、group_filter、group_classes を確認してください。',
  'access.syncFoundNoUser':
    'レルム「{0}」: ユーザーが 1 人も見つからなかったため、何も変更しませんでした。base_dn、filter、user_classes と bind_dn の権限を確認してください。',
  'access.theGroup': 'グループ「{0}」',
  'access.theUser': 'ユーザー「{0}」',
  'access.policyPrivsep':
    'データセンターのトークンポリシーにより、権限の分離が必要です。privsep=1 を指定し、トークンに権限を付与してください。',
  'access.policyExpiry':
    'データセンターのトークンポリシーにより、有効期限が必要です。「expire」を指定してください。',
  'access.policyLifetime':
    '有効期限が、データセンターのトークンポリシーで定められた最大の有効期間 ({0} 秒) を超えています。',
  'access.policyExtension':
    'データセンターのトークンポリシーにより、有効期限は延長できません。新しいトークンを作成してください。',
  'access.tokenExists': '同じ名前の API トークンがすでに存在します。',
  'access.tokenMissing': 'API トークン「{0}」は存在しません。',
  'access.tokensNotManaged':
    'API トークン {0} は、所有者を管理する権限がないため削除されませんでした。管理者に削除を依頼してください。',
  'access.tokensStay':
    'セッションで作成された API トークン {0} は有効なままです。削除するには「{1}」を実行してください。',
  'access.tooManyFactors':
    'ユーザー「{0}」にはすでに二要素認証が {1} 件登録されています。不要なものを先に削除してください。',
  'access.tooManyLogins': '同時にログインしているユーザーが多すぎます。しばらくしてから再試行してください。',
  'access.tooManyRegistrations': '追加中のセキュリティキーが多すぎます。数分後に再試行してください。',
  'access.totpCodeMissing': 'キーが保存されたことを確認するため、現在のコードを入力してください。',
  'access.totpCodeWrong': 'コードがキーと一致しません。両方の機器の時刻を確認してください。',
  'access.totpDigits': 'コードは 6～8 桁でなければなりません',
  'access.totpHotp': 'カウンタ方式のコード (HOTP) には対応していません',
  'access.totpMissing': 'キーを otpauth URI で指定してください。',
  'access.totpPeriod': '更新間隔は 10～120 秒でなければなりません',
  'access.totpSecretShort': 'シークレットは {0} バイト以上必要です',
  'access.totpUri': 'otpauth URI (otpauth://totp/<label>?secret=<base32>) が必要です',
  'access.unknownRealmSetting': '「{0}」はレルムの設定項目ではありません。',
  'access.userExists': 'ユーザー「{0}」はすでに存在します。',
  'access.userMissing': 'ユーザー「{0}」は存在しません。',
  'access.withoutSession':
    'この呼び出しにはセッションがありません。API トークンか、ノードのコマンドラインから実行されています。',
  'access.wouldGrant': 'この変更によって {0} が付与されますが、この権限は自分では付与できません。',
  'access.wouldRevoke':
    'この変更によって Permissions.Modify が取り消されますが、この権限を自分では持っていません。',
  'access.youLack': '「{0}」がありません',
  'access.notAclPath': '「{0}」はアクセス権を設定できるパスではありません。',
  'access.permissionCheckFailed': 'この操作を実行する権限がありません。',
  'access.loginLinkInvalid':
    'このログインリンクは、期限切れか、使用済みか、ほかのノードのものです。sudo ryokan login-link で新しいリンクを作成してください。',
  'access.loginLinkNotLocal':
    'ログインリンクはノード上でのみ作成できます。ノードで sudo ryokan login-link を実行してください。',
  'access.loginLinkRootDisabled':
    'root@pam は無効か、有効期限が切れています。pveum user modify root@pam --enable 1 --expire 0 で有効にしてください。',
  'access.rootOnly': 'この操作は root@pam だけが実行できます。',
  'access.nameEmpty': '名前が空です',
  'access.nameCharacters': 'ユーザー名に使用できない文字が含まれています',
  'access.nameStart': '名前が @ で始まっています',
  'access.nameLong': '名前が長すぎます (レルムを含めて {0} 文字まで)',
  'access.nameInvalid': 'ユーザー名として使用できません',
  'access.authenticationFailed': 'ログインに失敗しました。入力内容を確認してください。',
  'access.realmTypeNeeded': '保存していない設定をテストするときは必須です。',
  'access.invalidTicket': 'セッションが終了しました。もう一度ログインしてください。',
  'access.invalidPrivilege': '権限「{0}」は存在しません。',
  'access.invalidVncTicket':
    'コンソールのチケットが正しくないか、期限切れです。コンソールを開き直してください。',
  'access.rootOption': 'オプション「{0}」を設定できるのは root だけです。',
  'access.rootHostVolume': '「{0}」にノードのディレクトリやデバイスを指定できるのは root だけです。',
  'access.rootHostPath': '「{0}」にノードのパスを指定できるのは root だけです。',
  'access.rootParameter': '「{0}」を指定できるのは root だけです。',
  'access.readingRealm': 'レルム「{1}」から {0} を読み込んでいます',
  'access.realmRead': '{0} にはユーザー {1} 件、グループ {2} 件があります',
  'access.syncUpToDate': 'ユーザーとグループは最新です',
  'access.syncDryRun': 'ドライランのため、何も変更していません',
  'access.syncNoAttribute': '「{0}」には {1} がないためスキップしました',
  'access.syncBadGroup': 'グループ「{0}」をスキップしました: グループ名に使用できない文字があります',
  'access.syncBadName': 'ユーザー「{0}」をスキップしました: {1}',
  'access.syncDuplicate': 'ユーザー「{0}」がディレクトリに重複しているため、「{1}」をスキップしました',
  'access.syncBadEmail': 'ユーザー「{0}」: 「{1}」はメールアドレスではないためスキップしました',
  'access.syncGroupTwice': 'グループ「{0}」がディレクトリに重複しているため、2 つ目をスキップしました',
  'access.auditNoRecord': 'レコードではない行があります',
  'access.auditOrder': 'レコード {1} の位置にレコード {0} があります',
  'access.auditChanged': 'レコード {0} が変更されています',
  'access.auditHead': '{0}: 監査ログのファイルではありません',
  'access.auditGap': '{0}: レコード {1} で終わる前のファイルの続きではありません',
  'access.auditProblem': '{0}: {1}',
  'access.auditNote': '{0}: レコード {1}: {2}',
  'access.auditReplaced':
    '{0}: レコード {1} が置き換えられています。設定に保存されたチェックサムと一致しません。',
  'access.auditCut':
    'ログはレコード {0} で終わっていますが、以前はレコード {1} までありました。末尾が削除されています。',
  'access.authenticationFailure': '認証に失敗しました。',
  'access.keyFileDamaged':
    '鍵ファイル {0} を読み込めません ({1})。削除してノードを再起動してください。その後、全ユーザーが再度ログインする必要があります。',
  'access.invalidGroup': '「{0}」は有効なグループ名ではありません。',
  'access.invalidUserName': '有効なユーザー名を入力してください。',
  'access.invalidChallenge': '二要素認証の有効期限が切れました。もう一度ログインしてください。',
  'access.tfaDamaged':
    'priv/tfa.cfg が破損しています ({0})。root@pam はコマンドラインを引き続き使用できます。ファイルを修復するか、削除して二要素認証なしで始めてください。',
  'access.ofRealm': 'レルム「{0}」: {1}',
  'access.directoryRefuses':
    'が接続を拒否しました。ディレクトリが実行中で、ポートが正しいか確認してください。',
  'access.directoryUnknownHost': 'の名前を解決できません。名前とノードの DNS サーバを確認してください。',
  'access.directoryDns': 'の名前を現在解決できません。ノードの DNS サーバを確認してください。',
  'access.directoryNoRoute': 'に到達できません。アドレスとノードのルートを確認してください。',
  'access.directoryTimeout': 'が応答しません。アドレス、ポート、経路上のファイアウォールを確認してください。',
  'access.directoryReset': 'が接続を切断しました。このポートに対して mode が正しいか確認してください。',
  'access.directoryNoTls':
    'はこのポートで TLS を使用していません。このポートに対して mode が正しいか確認してください。',
  'access.directoryCertificateExpired': 'の証明書は期限切れです。証明書を更新してください。',
  'access.directoryNeedsLogin': 'にはログインが必要です。bind_dn とパスワードを設定してください。',
  'access.directorySizeLimit':
    'が一部のエントリしか返しませんでした。bind_dn に対するサイズ制限を上げるか、base_dn と filter を絞ってください。',
  'access.directoryNeedsTls':
    'には暗号化された接続が必要です。mode を ldaps または ldap+starttls に設定してください。',
  'access.directoryNoObject': 'にこのオブジェクトがありません。base_dn と group_dn を確認してください。',
  'access.directoryInvalidDn': 'が無効な DN を報告しました。base_dn、group_dn、bind_dn を確認してください。',
  'access.directoryWrongMethod':
    'では、このユーザーはこの方法でログインできません。bind_dn を確認してください。',
  'access.directoryWrongPassword':
    'がユーザー名とパスワードを受け付けませんでした。bind_dn とパスワードを確認してください。',
  'access.directoryNoRights':
    'では bind_dn に検索の権限がありません。権限を与えるか、別の bind_dn を使用してください。',
  'access.directoryBusy': 'がビジー状態です。しばらくしてから再試行してください。',
  'access.directoryUnavailable': 'は現在利用できません。しばらくしてから再試行してください。',
  'access.directoryUnwilling': 'がリクエストを拒否しました。bind_dn とパスワードを確認してください。',
  'access.directoryProblem': '{0} {1}',
  'access.directoryError': '{0} がエラーを返しました: {1}',
  'access.directoryUntrusted':
    '{0} の証明書は不明な認証局のものです。capath に CA 証明書を設定してください。',
  'access.directoryShortKey':
    'の証明書チェーンに 2048 ビット未満の RSA 鍵があります。より長い鍵で更新してください。',
  'access.directoryOtherName': '{0} の証明書は別の名前のものです。server1 に証明書の名前を設定してください。',
  'access.directoryNoStartTls':
    '{0} は StartTLS に対応していません。サーバで TLS を有効にするか、mode を ldaps に設定してください。mode を ldap にすると、パスワードは暗号化されずに送信されます。',
  'access.directoryPin':
    '{0}この証明書が正しいものであれば、代わりに fingerprint に {1} を設定することもできます。',
  'access.realmUnprotected':
    'レルム「{0}」は検証済みの TLS を必須としていないため、パスワードを盗聴されるおそれがあります。',
  'access.realmTlsChosen':
    'ディレクトリが TLS に対応している場合は、pveum realm modify {0} --delete {1} --check-connection 1 を実行してください。',
  'access.realmTlsEnable':
    'ディレクトリサーバで StartTLS を有効にしてください。有効にすると、レルムは自動的に使用します。',
  'access.realmTlsPin':
    'フィンガープリントをディレクトリの証明書と照合してから、pveum realm modify {0} --fingerprint {1} を実行してください。capath に CA 証明書を設定する方法もあります。',
  'access.syncDisablesUser': '削除されたユーザーを無効化',
  'access.directoryOther': '{0}: {1}',
  'access.directoryFailed':
    'ディレクトリから正常な応答がないため、レルム「{0}」は現在パスワードを確認できません。管理者はノードのログで原因を確認できます。',
  'access.providerRedirects': 'プロバイダがリダイレクトを返しましたが、リダイレクトには従いません。',
  'access.providerTooLong': '応答が {0} バイトを超えています。',
  'access.providerRefuses': '接続が拒否されました。プロバイダが実行中か確認してください。',
  'access.providerUnknownHost': '名前を解決できません。名前とノードの DNS サーバを確認してください。',
  'access.providerUntrusted': '証明書が信頼されていません ({0})。capath に CA 証明書を設定してください。',
  'access.ofProvider': 'レルム「{0}」: {1}//{2}: {3}',
  'access.discoveryFailed': 'ディスカバリに失敗しました。issuer-url を確認してください。',
  'access.providerLoginRefused': 'ログインは受け付けられませんでした。',
  'access.providerReports': '認証に失敗しました (OpenID プロバイダの応答: {0})',
  'access.providerFailed': 'レルム「{0}」: {1} ({2})',
  'access.tokenExpired': 'トークンの有効期限が切れています',
  'access.userDisabled': 'ユーザーは無効になっています',
  'access.userExpired': 'ユーザーアカウントの有効期限が切れています',
  'access.ruleText': '{3} での {1}「{2}」のロール {0}',
  'access.hasAll': '「{0}」はすべてのパスですべての権限を持ち、アクセス権の設定は適用されません',
  'access.ruleByPool': '{0} (プール「{1}」による)',
  'access.grantedBy': '{0} は次のアクセス権で付与されています: {1}',
  'access.deniedBy': '{0} により、{2} での「{1}」の権限はすべて取り消されています',
  'access.notGrantedBy': '{1} に適用される {0} には {2} が含まれていません',
  'access.replaces': '{0}。これにより、この権限を含む {1} は置き換えられています。',
  'access.notPropagated': '{0} には {1} が含まれていますが、{2} には継承されません',
  'access.noRule': '{1} で「{0}」に権限を付与するアクセス権はありません',
  'access.noSuchUser': 'このユーザーは存在しません',
  'access.noSuchToken': 'このトークンは存在しません',
  'access.syncChange': '{0}: 「{1}」{2}',
  'access.syncCreatesGroup': 'グループを作成',
  'access.syncCreatesUser': 'ユーザーを作成',
  'access.syncRemovesGroup': 'グループを削除',
  'access.syncRemovesGroupAcl': 'グループのアクセス権を削除',
  'access.syncRemovesUser': 'ユーザーを削除',
  'access.syncRemovesUserAcl': 'ユーザーのアクセス権を削除',
  'access.syncUpdatesGroup': 'グループを更新',
  'access.syncUpdatesUser': 'ユーザーを更新',
};
