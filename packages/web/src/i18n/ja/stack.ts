/** Japanese strings for Compose stacks. */
export const stack = {
  'stack.title': 'Compose スタック',
  'stack.about':
    'compose.yaml を貼り付けると、すべてのサービスが 1 つのゲストで動作し、まとめてバックアップされます。',
  'stack.firstLaunch': '初回は Docker 入りのイメージをビルドするため、数分かかります。',
  'stack.compose': 'Compose ファイル',
  'stack.composeHelp': 'プロジェクトのほかのファイルも送るには、ryokan コマンドを使ってください。',
  'stack.chooseCompose': 'compose.yaml をファイルから読み込む',
  'stack.env': '変数 (.env)',
  'stack.chooseEnv': '.env をファイルから読み込む',
  'stack.badFile':
    '{{name}} は、大きすぎるか、読み取れるテキストファイルではないため、読み込みませんでした。',
  'stack.notUtf8':
    '{{name}} は UTF-8 のテキストではないため、読み込みませんでした。UTF-8 で保存し直してください。',
  'stack.hasDraft': '前回入力した内容は適用されていません。',
  'stack.restoreDraft': '前回の内容を復元',
  'stack.forward': '公開ポートをノードから転送する',
  'stack.forwardHelp':
    'プライベートネットワークの場合、ノードに接続できる全員がサービスに接続できるようになります。',
  'stack.services': 'サービス',
  'stack.service': 'サービス',
  'stack.ports': 'アドレスとポート',
  'stack.portOfGuest': 'ゲスト内の {{port}}',
  'stack.noServices': '起動したサービスはありません。Compose ファイルを確認して適用してください。',
  'stack.notRunning': 'サービスは、ゲストの実行中に表示されます。',
  'stack.healthy': '正常',
  'stack.running': '実行中',
  'stack.starting': '起動中',
  'stack.unhealthy': '異常',
  'stack.restarting': '再起動中',
  'stack.completed': '完了',
  'stack.stopped': '停止',
  'stack.exited': '終了コード {{code}}',
  'stack.logOf': '{{service}} のログ',
  'stack.logHelp': '最後の {{lines}} 行です。ターミナルで表示するコマンド: {{command}}',
  'stack.noOutput': 'このサービスの出力はありません。',
  'stack.failureOutput': '失敗する直前の出力',
  'stack.lastChangeFailed': '前回の作成または変更は失敗しました',
  'stack.restart': 'サービスを再起動',
  'stack.restartTitle': 'サービス {{service}} を再起動しますか?',
  'stack.restartHelp': '再び起動するまで、このサービスは利用できません。ほかのサービスは動作を続けます。',
  'stack.edit': 'Compose ファイルを編集',
  'stack.review': '変更内容を確認',
  'stack.backToEditor': '編集に戻る',
  'stack.apply': '適用',
  'stack.applyHelp':
    '先にイメージを取得してから、すべてのサービスを停止し、変更を反映して起動します。ボリュームは削除されません。',
  'stack.diffOf': '{{path}} の変更内容',
  'stack.noDiff': '{{path}} は変更されますが、差分は表示できません。',
  'stack.noChanges': 'ファイルに変更はありません。',
  'stack.editedMeanwhile':
    '編集を始めた後にファイルが変更されました。その変更を取り消す差分になっていないか確認してください。',
  'stack.update': 'イメージを更新',
  'stack.updateHelp':
    '同じタグの新しいイメージを取得します。新しいイメージがあれば、すべてのサービスを停止し、そのイメージで起動します。ボリュームは削除されません。',
  'stack.snapshot': '先にスナップショットを取得する',
  'stack.snapshotHelp':
    'サービスが失敗した場合はゲストをロールバックします。スナップショットの後に書き込まれたデータも元に戻ります。',
  'stack.mayNotSnapshot': 'VM.Snapshot 権限が必要です。',
  'stack.withoutSnapshot':
    'サービスが失敗した場合に戻るのはファイルとイメージだけで、データは戻りません。先にゲストをバックアップしてください。',
} as const;
