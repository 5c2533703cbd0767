/** Japanese strings for the page of all sites. */
export const sites = {
  'sites.none': 'ほかのサイトはありません',
  'sites.noneBody':
    'セカンドサイトを用意するには、メインサイトで招待し、表示されたコードを使ってセカンドサイトでペアリングします。Proxmox VE のクラスタもこの画面に追加できます。',
  'sites.invite': 'セカンドサイトを招待',
  'sites.pair': 'メインサイトとペアリング',
  'sites.pve': 'Proxmox VE クラスタを追加',
  'sites.add': '追加',
  'sites.pairSubmit': 'ペアリング',
  'sites.createCode': 'コードを作成',
  'sites.site': 'サイト',
  'sites.actionsOf': '{{site}} の操作',
  'sites.action.release': 'ゲストを引き渡す',
  'sites.action.stopWaiting': '待機を終了',
  'sites.state.online': 'オンライン',
  'sites.state.unreachable': '接続不可',
  'sites.state.unknown': '不明',
  'sites.state.invited': '招待済み',
  'sites.state.expired': 'コード期限切れ',
  'sites.state.paired': 'セカンドサイト',
  'sites.lastState': '以下は最後に接続できた時点の情報です。',
  'sites.staleState': '{{state}} (最終確認時)',
  'sites.held': '次のゲストは、このサイトから報告があるまで自動起動しません: {{guests}}',
  'sites.address': 'アドレス',
  'sites.addressHelp': 'HOST または HOST:PORT の形式です。複数のノードはカンマで区切ります。',
  'sites.ownAddress': 'このノードのアドレス',
  'sites.ownAddressHelp': 'セカンドサイトから別のアドレスやポートで接続する場合にのみ指定します。',
  'sites.pairAddressHelp': 'コードに含まれるアドレスに接続できない場合にのみ指定します。',
  'sites.nameHelp': 'このサイトで表示する、相手のサイトの名前です。',
  'sites.seen': '最終接続',
  'sites.code': 'ペアリングコード',
  'sites.codeHelp': 'メインサイトの「セカンドサイトを招待」で作成します。',
  'sites.codeBody':
    'セカンドサイトで「メインサイトとペアリング」を選択し、このコードを貼り付けてください。コードは 24 時間以内に 1 回だけ使用でき、再表示はできません。パスワードと同様に扱ってください。',
  'sites.codeExpires': 'コードの有効期限',
  'sites.reads': '共有するバックアップ',
  'sites.readsNothing': 'なし',
  'sites.readsHelp':
    'セカンドサイトは、これらのストレージのすべてのバックアップと暗号化キーを読み取れます。変更はできません。',
  'sites.nothingToShare':
    '重複排除が有効なバックアップ用ストレージがないため、セカンドサイトはこのサイトの状態だけを参照できます。',
  'sites.withoutAnswer': '起動時に報告がない場合',
  'sites.withoutAnswerHelp':
    'ノードの起動後、スタンバイのあるゲストは、引き継いでいないという報告がセカンドサイトから届くまで待機します。報告なしで起動すると、両方のサイトで実行されるおそれがあります。',
  'sites.wait': 'ゲストを起動しない',
  'sites.start': '45 秒後にゲストを起動する',
  'sites.allowSwitch': '計画切り替えを許可する',
  'sites.allowSwitchHelp':
    'セカンドサイトから、このサイトのゲストをシャットダウンしてロックできます。許可しない場合は、先にこのサイトでゲストを引き渡します。',
  'sites.failback': 'フェイルバック専用',
  'sites.failbackHelp':
    'フェイルオーバーしたゲストだけを元のサイトに戻せるようにします。すべて戻ると、アクセス権は自動的に取り消されます。',
  'sites.followed': 'スタンバイのあるゲスト',
  'sites.locked': 'ロック中のゲスト',
  'sites.storages': 'バックアップの参照先',
  'sites.healthy': '問題なし',
  'sites.findings': '重大 {{dangers}} 件、警告 {{warnings}} 件',
  'sites.nodes': '{{all}} 台中 {{online}} 台がオンライン',
  'sites.guests': '{{all}} 台中 {{running}} 台が実行中',
  'sites.lastBackup': '前回のバックアップ',
  'sites.allGuests': 'ほかのサイトのゲスト',
  'sites.tokenHelp':
    '/ に対するロール PVEAuditor を持つ API トークンです。USER@REALM!NAME=SECRET の形式で入力します。',
  'sites.fingerprintHelp':
    'ノードの証明書の SHA-256 フィンガープリントです。このホストが信頼している証明書の場合は不要です。',
  'sites.editTitle': 'サイト {{site}} を編集',
  'sites.releaseTitle': '{{site}} にゲストを引き渡す',
  'sites.releaseBody':
    'ゲストをシャットダウンし、バックアップしてロックします。その後セカンドサイトで計画切り替えを実行すると、データを失わずにゲストを起動できます。',
  'sites.stopWaitingTitle': '{{site}} の待機を終了しますか?',
  'sites.stopWaitingBody':
    '待機中のゲストをすぐに起動します。二重に実行されないよう、セカンドサイトが引き継いでいないことを確認してください。',
  'sites.removeTitle': 'サイト {{site}} を削除しますか?',
  'sites.removeBody': 'このサイトとの接続を解除します。ゲスト、ロック、バックアップはそのまま残ります。',
  'sites.removeFollowed':
    'スタンバイは更新されなくなり、フェイルオーバーしてもこのサイトには通知されません。',
};
