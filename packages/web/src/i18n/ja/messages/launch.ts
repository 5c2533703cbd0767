/** Japanese messages about launching guests and cloud images. */
export const launch = {
  'launch.badKey': '「gpg --export --armor」で出力した OpenPGP 公開鍵のテキストを指定してください。',
  'launch.settingMissing': 'カタログのエントリにはこの設定が必要です。',
  'launch.switchNeedsContainer':
    'このオプションはコンテナにのみ指定できます。省略するか、オプション「container」でコンテナを作成してください。',
  'launch.noSuchDevice':
    '「{0}」はこのノードのデバイスではありません。GPU と USB デバイスは「pct devices」で確認できます。',
  'launch.noOwnEntry':
    'カタログに「{0}」の独自の設定はありません。組み込みのイメージを非表示にするには「disable」を設定してください。',
  'launch.unsigned': '{0} の署名は検証しません。チェックサムはサーバとの接続によってのみ保護されます',
  'launch.notListed': '{0} に「{1}」がありません。「ryokan image set」でエントリを修正してください。',
  'launch.verifying': 'チェックサムを検証しています',
  'launch.resuming': '{0} のダウンロードを {1} の位置から再開します',
  'launch.anotherMirror': '{0} に別のミラーを要求します: {1}',
  'launch.mirrorSkipped': 'ミラー {0} をスキップします: {1}',
  'launch.badSignature':
    '{1} から取得した {0} の署名が無効です ({2})。配布元の鍵が更新された場合は、「ryokan image set」で「signing-key」を設定してください。',
  'launch.signatureValid': '署名は有効です',
  'launch.insecureChecksums':
    '{0} は署名がなく、通信中に改ざんされるおそれがあります。HTTPS を使うか、「ryokan image set」で「checksum」または署名を設定してください。',
  'launch.waitingForDownload': '{0} をダウンロードしている別のタスクを待っています',
  'launch.cached': '{0} をテンプレート {1} として保存しました',
  'launch.imageNameTaken':
    '「{0}」は既存のイメージまたはテンプレートの名前であるか、数字だけの名前です。別の名前を指定するか、以前のイメージを削除してください。',
  'launch.resettingIdentity': '識別情報をリセットしています',
  'launch.identityReset': '{0}: マシン ID、SSH ホスト鍵、cloud-init の状態をリセットしました',
  'launch.fileSystemNotReset': '{0}: ファイルシステムはリセットされていません: {1}',
  'launch.formatUnsupported': '変更できるのは ext2 から ext4、XFS、btrfs だけですが、これは {0} です',
  'launch.applianceCrashed': 'ディスクをマウントする補助 VM が異常終了しました。',
  'launch.identityKept':
    'Linux システムを変更できなかったため、識別情報はリセットされていません。このイメージから作成したゲストはすべて同じマシン ID を持ち、cloud-init がなければ SSH ホスト鍵も同じになります。クローンの中で「cloud-init clean --machine-id」や Sysprep などでリセットしてから、そのクローンをテンプレートに変換してください',
  'launch.saved': 'テンプレート {0} として保存しました。「ryokan launch {1} NAME」で起動できます',
  'launch.containerOnly': '「{0}」はコンテナ専用です。オプション「container」を追加してください。',
  'launch.unknownImage':
    '「{0}」は使用できるイメージまたはテンプレートではありません。「ryokan image list」で一覧を確認できます。OCI イメージは nginx:stable のようにタグを付けて指定します。',
  'launch.ambiguousTemplate':
    '「{0}」という名前のテンプレートが複数あります。VMID ({1}) を指定してください。',
  'launch.templateElsewhere': 'テンプレート「{0}」はノード「{1}」にあります。そのノードで起動してください。',
  'launch.pathNeedsRoot':
    'ファイルをパスで指定して起動できるのは root@pam だけです。ファイルをアップロードし、そのボリュームを起動してください。',
  'launch.noSuchFile': '「{0}」はノード上のファイルではありません。',
  'launch.commaInPath': 'パス「{0}」にカンマが含まれています。名前を変更してください。',
  'launch.badUrl': '有効な URL ではありません。',
  'launch.noDownloadStorage':
    'ダウンロード先として使用できる、コンテンツ「{0}」の有効なストレージがありません。Datastore.AllocateTemplate を管理者に依頼してください。',
  'launch.sourceMissing': '「{0}」はノードにありません。先に作成してください。',
  'launch.sourceAccess':
    'コンテナは「{0}」を、すべてのユーザーに許可されている範囲でしか使用できません。所有者を引き継ぐには、マウントポイントに idmap=passthrough を追加してください',
  'launch.badLoginName':
    'ログイン名は英小文字で始め、英小文字、数字、_、- を使って 32 文字以内で指定してください。',
  'launch.badPort':
    '「{0}」の形式が正しくありません。80、8080:80、5000-5010/udp、192.0.2.5:8080:80 のように指定してください。',
  'launch.portTwice': 'ノードのポート {0} が 2 回指定されています。',
  'launch.portOfSeveral':
    'ノードのポートは 1 台のゲストにしか転送できません。ノードのポートを省略すると、ゲストごとに空いているポートが割り当てられます。',
  'launch.portForwarded': 'ノードのポート {0} をゲスト {2} のポート {1} に転送します',
  'launch.portsNotNeeded':
    'ゲスト {0} はプライベートネットワークにないため、ポートは転送されません。ゲスト自身のアドレスのポート {1} に接続してください。',
  'launch.portNotForwarded': 'ゲスト {1} のポート {0} に転送できませんでした: {2}',
  'launch.badVolume':
    '「{0}」の形式が正しくありません。コンテナ内のフォルダとサイズ (例: /data:8G)、またはノードのファイルやフォルダとそのマウント先 (例: /srv/app.conf:/etc/app.conf:ro) を指定してください。',
  'launch.volumeTwice': 'フォルダ「{0}」が重複しています。',
  'launch.volumeImpossible': 'このイメージでは「{0}」にボリュームをマウントできません。',
  'launch.notFromRegistry': 'CT {0} のイメージはレジストリから取得したものではないため、確認できません。',
  'launch.earlierDownload':
    '以前にダウンロードした「{0}」を使用します。ダウンロードし直すにはオプション「refresh」を指定してください',
  'launch.damagedImage': '「{0}」は起動できません: {1}',
  'launch.foreignTemplate':
    '「{0}」は、ほかのユーザーが管理するテンプレートの名前です。起動するには VMID を指定してください: {1}',
  'launch.ambiguousUpload': '「{0}」という名前のイメージが複数あります。{1} のいずれかを指定してください。',
  'launch.noVlans':
    'ブリッジ「{0}」には VLAN がありません。タグを省略するか、別のブリッジを選択してください。',
  'launch.setProxy': '「pvesh set /cluster/options --http_proxy URL」でプロキシ',
  'launch.setMirror': '{0}を、または「ryokan image set {1} --mirror URL」でミラー',
  'launch.otherWays':
    'イメージをダウンロードできません ({0})。{1}を設定してください。イメージをアップロードして「ryokan launch VOLUME-OR-FILE NAME」を実行する方法、「ryokan image build debian-13」でノードの apt ミラーからイメージを作成する方法、組み込みイメージ「tiny」を使う方法もあります。',
  'launch.noSpaceForCopy':
    '「{0}」は所有者しか読み取れず、{1} にはコピーする空き容量がありません。ファイルの所有者を root に変更してください。',
  'launch.copyingPrivate': '所有者しか読み取れない「{0}」({1}) をコピーしています',
  'launch.tinyIsTemplate':
    '「tiny」という名前のテンプレート {0} を使用します。組み込みイメージを起動するには「{1}」を指定してください。',
  'launch.templateNetwork': 'テンプレート {1} のネットワークデバイス {0} を接続できません: {2}',
  'launch.stackExists':
    '{0} {1} はすでに「{2}」という名前のスタックです。変更するには Compose ファイルを編集するか、「ryokan apply {3} FILE」を実行してください。別のスタックを作成するには、ほかの名前を指定してください。',
  'launch.duplicateName':
    '{0} {1} の名前がすでに「{2}」です。名前で操作するには、どちらかの名前を変更してください。',
  'launch.nodeUnfit':
    'このノードでは「{0}」からこの構成の VM を実行できません: {1}。別のサイズ、イメージ、またはノードを選んでください。',
  'launch.chooseBridge':
    '使用できるのはプライベートネットワーク ({0}) だけです。オプション「bridge」でいずれかを指定してください。',
  'launch.noLogin':
    'このままではゲストにログインできません。SSH 公開鍵かパスワードを指定するか、アカウントに鍵を保存してください。',
  'launch.optionUnused': 'このオプションは「{0}」には適用できません。指定を外してください。',
  'launch.noStorage':
    'このノードには、コンテンツ「{0}」に使用できる有効なストレージがありません。Datastore.AllocateSpace を管理者に依頼してください。',
  'launch.noSuchBridge': 'ブリッジ「{0}」はこのノードに存在しません。',
  'launch.noBridge':
    'このノードには使用できるブリッジがありません。ブリッジとその SDN.Use を管理者に依頼してください。',
  'launch.waitingForBackup': 'テンプレート {0} のバックアップの完了を待っています',
  'launch.cloneKept': '作成途中のゲスト {0} を削除できませんでした: {1}',
  'launch.chpasswdFailed':
    '実行中の CT {0} でパスワードを変更できませんでした。コンテナをシャットダウンしてから、もう一度実行してください。',
  'launch.loginWhileRunning':
    '実行中の CT {0} には SSH 鍵を追加できません。シャットダウンしてから、もう一度実行してください。',
  'launch.keysNotSet':
    'テンプレートが対応していないか権限がないため、SSH 鍵は追加されません。テンプレートのログイン情報を使用してください。',
  'imageBuild.builtIn': 'apt ミラーからイメージ {0} をビルドしています',
  'imageBuild.downloading': 'Debian のパッケージをダウンロードしています',
  'imageBuild.fetchingLists': 'パッケージリストを取得しています',
  'imageBuild.unpacking': '{0} 個のパッケージを展開しています',
  'imageBuild.bootstrapping': '{0} から Debian の基本システムをインストールしています',
  'imageBuild.done': '「ryokan launch {0} NAME」で起動できます',
  'imageBuild.disabled':
    '「{0}」はカタログで無効になっています。「ryokan image set {1} --disable 0」で有効にしてください。',
  'imageBuild.noSpace':
    'ビルドには {1} に {0} が必要ですが、空き容量は {2} しかありません。容量を空けてから、もう一度実行してください。',
  'imageBuild.noMirror':
    'このノードの apt ソースに、HTTP または HTTPS の Debian ミラーがありません。追加してから、もう一度実行してください。',
  'imageBuild.writing': 'イメージを書き込んでいます',
  'imageBuild.aptFailed':
    'イメージに必要な Debian パッケージを取得できませんでした。ノードで「apt-get update」が成功することを確認してから、もう一度実行してください。apt のエラー: {0}',
  'launch.partial': '{1} 台中 {0} 台のゲストを起動しました。「{2}」は失敗しました: {3}',
  'launch.notStarted': '{0} を作成しましたが、起動できませんでした: {1}',
  'launch.notForwarded': '「{0}」にはプライベートネットワーク上の SSH サーバがないため、ポートは転送しません',
  'launch.started': '{0} を起動しました',
} as const;
