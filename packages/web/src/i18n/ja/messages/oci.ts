/** Japanese messages about OCI images and registries. */
export const oci = {
  'oci.artifact': 'コンテナイメージではなく、種類が「{0}」のアーティファクトです。',
  'oci.badCertificate': '秘密鍵を含まない PEM 形式の証明書の内容を指定してください。',
  'oci.badReference': 'docker.io/library/nginx:stable のような形式でイメージを指定してください。',
  'oci.damaged': '破損しているか、不完全です ({0})。ダウンロードまたは保存をやり直してください。',
  'oci.downloaded': '{0} をダウンロード済み',
  'oci.encrypted': 'レイヤが暗号化されています。先に skopeo で復号してください。',
  'oci.helmChart':
    'コンテナイメージではなく Helm チャートです。チャートが参照しているイメージを使用してください。',
  'oci.loginIncomplete': 'ログインには、ユーザー名と、パスワードまたはアクセストークンが必要です。',
  'oci.loginNeeded':
    '{0}。イメージ名を確認するか、「ryokan registry set {1} --username NAME --password」でログイン情報を保存してください。',
  'oci.loginRefused': '{0}。イメージ名と、「{1}」のログイン情報を確認してください。',
  'oci.loginWithheld':
    '{0}。「{1}」のログイン情報は共有されていません。共有またはイメージの取得を管理者に依頼してください。',
  'oci.noScratchSpace': '「{0}」の空き容量が足りないため、イメージを展開できません。',
  'oci.noStorage':
    'イメージを保存できる、コンテナテンプレート用の有効なストレージがありません。管理者に {0} の付与を依頼してください。',
  'oci.noSuchRegistry': 'レジストリ「{0}」の設定は保存されていません。',
  'oci.privateImage':
    '「{0}」は非公開イメージで、「{1}」のログイン情報はあなたに共有されていません。管理者に「ryokan registry set {2} --shared」の実行を依頼してください。',
  'oci.plainHttp':
    '{0}。このレジストリを暗号化なしで使用するには、「ryokan registry set {1} --insecure」を実行してください。',
  'oci.severalImages': '複数のイメージが含まれています。イメージごとに別のファイルに保存してください。',
  'oci.stalled':
    'レジストリから「{0}」のデータが {1} 秒間届いていません。接続を確認して、もう一度実行してください。',
  'oci.storing': 'イメージを保存中',
  'oci.tooManyFiles': 'ファイルが {0} 個を超えています。',
  'oci.tooManyLayers': 'レイヤが {0} 個を超えています。',
  'oci.untrustedCertificate':
    '{0}。レジストリがプライベート CA を使用している場合は、「ryokan registry set {1} --ca」でその証明書を保存してください。',
  'oci.upToDate': '「{0}」はイメージの最新版です',
  'oci.waitsForScratchSpace': '「{0}」の容量を使用しているほかのタスクを待っています',
  'oci.wrongPlatform':
    '{0} 用のイメージですが、このノードには linux/{1} が必要です。このプラットフォーム用のイメージを使用してください。',
};
