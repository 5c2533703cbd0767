/** Japanese messages about other sites. */
export const site = {
  'site.backingUp': '最終バックアップを作成しています',
  'site.backsUpFirst': 'サイト「{0}」が、ゲストを実行したままバックアップしています',
  'site.backupFailed':
    'サイト「{0}」でゲストをバックアップできませんでした ({1})。そのサイトのタスクのログを確認してください。',
  'site.backupNotShared': 'バックアップ「{0}」はフェイルバックの対象ではありません。',
  'site.badCode': 'ペアリングコードが不完全です。メインサイトに表示されたコード全体をコピーしてください。',
  'site.chooseStorage': 'サイト「{0}」と共有しているストレージを選択してください: {1}',
  'site.chooseWithoutAnswer':
    'ノードの起動時にセカンドサイトが応答しない場合の動作を選択してください。「start」はゲストを起動するため、二重に実行されるおそれがあります。「wait」は応答を待ちます。',
  'site.failbackNeedsCode':
    'このサイトにはサイト「{0}」へのアクセス権がありません。そのサイトで「ryokan site invite NAME --failback 1」を実行し、表示されたコードを --pairing-code で指定してください。',
  'site.failbackNeedsStorage': 'フェイルバックするゲストのバックアップがあるストレージを選択してください。',
  'site.fileMissing':
    'バックアップ「{0}」またはそのファイルが存在しません。保持設定によって削除された可能性があります。',
  'site.finalBackup': 'ゲスト {0}: 最終バックアップは「{1}」です',
  'site.findingHeld': 'サイト「{0}」から報告があるまで、ゲストは自動起動しません',
  'site.findingPaused': 'ゲスト {0} はサイト「{1}」に引き継がれたため、このサイトでは一時停止しています',
  'site.findingSilent': 'サイト「{0}」から 1 時間以上報告がありません',
  'site.findingStranded': 'ゲストはこのサイトでロックされていますが、サイト「{0}」に引き継がれていません',
  'site.findingTwice': 'ゲスト {0} はサイト「{1}」に引き継がれていますが、このサイトでも実行中です',
  'site.findingUnreachable': 'サイト「{0}」が応答しません',
  'site.followsNothing':
    'サイト「{0}」からスタンバイの報告がありません。先にそのサイトでスタンバイジョブを作成してください。',
  'site.followsOthers':
    'サイト「{0}」にはほかのゲストのスタンバイがあり、その更新ができなくなります。フェイルバックには現在のアクセス権を使用してください。',
  'site.guestNotShared': 'ID が「{0}」のゲストは「{1}」にバックアップされていません。',
  'site.hasNoAddress': 'このサイトから「{0}」には接続しないため、アドレスは不要です。',
  'site.invalidResponse':
    'サイト「{0}」から不正な応答がありました ({1})。アドレスを確認し、両方のサイトをアップデートしてください。',
  'site.isOwn': '指定されたサイトはこのサイト自身です。相手のサイトで実行してください。',
  'site.known': 'そのサイトは「{0}」としてすでに追加されています。',
  'site.lockNotReceived':
    'ノード「{0}」にゲストのロックが反映されていません。そのノードとクラスタの接続を確認してから、やり直してください。',
  'site.missing': 'サイト「{0}」は存在しません。サイトの一覧は「ryokan site list」で確認できます。',
  'site.nameTaken':
    '名前「{0}」は別のサイトで使用されています。別の名前を指定してください。そのサイトを再インストールした場合は、「ryokan site pair {1} --replace 1」でペアリングしてください。',
  'site.noFinalBackup':
    '「{1}」にゲスト {0} の新しい重複排除バックアップがありません。バックアップタスクのログを確認してください。',
  'site.notDeduplicated':
    'セカンドサイトが読み取れるのは重複排除バックアップだけです。ストレージ「{0}」の「deduplicate」を有効にするか、別のストレージを選択してください。',
  'site.notPairedAgain':
    'サイト「{0}」をこのサイトと再びペアリングできなかったため、スタンバイは更新されません: {1}。このサイトで「ryokan site invite {2} --address HOST:PORT」を、相手のサイトで「ryokan site pair NAME --replace 1」を実行してください',
  'site.nothingToFailBack':
    'サイト「{0}」からフェイルオーバーしたゲストはありません。ペアリング時に付けたサイト名を指定してください。',
  'site.notInvited': 'セカンドサイト「{0}」は存在しません。「ryokan site invite」で招待してください。',
  'site.notPaired':
    'このサイトはメインサイト「{0}」とペアリングされていません。「ryokan site pair」でペアリングしてください。',
  'site.notPve': 'このサーバには Proxmox VE の認証局がありません。アドレスを確認してください。',
  'site.notReleasable':
    'ゲスト {0} はスタンバイであるか、一度もバックアップされていないため、引き渡せません。',
  'site.notResumed': 'ゲストを起動し直せませんでした: {0}',
  'site.notTold':
    'サイト「{0}」に通知できませんでした。相手側でもこのサイトを削除してください。削除しないと、相手は起動のたびに報告を待ちます。',
  'site.onlyForSites': '権限がありません (ペアリング済みのサイト専用です)。',
  'site.paired': 'サイト「{0}」とペアリングしました',
  'site.pairedAgain':
    'サイト「{0}」をこのサイトと再びペアリングしました。スタンバイは次のストレージのバックアップから更新されます: {1}',
  'site.pairedWithoutStorage':
    'サイト「{0}」とペアリングしましたが、ストレージを追加できませんでした: {1}。後で「pvesm add site ID --site {2} --datastore STORAGE」で追加してください。',
  'site.readOnly':
    'サイト「{0}」のバックアップは、このサイトからは読み取り専用です。別のストレージを使用してください。',
  'site.refused': 'サイト「{0}」からのエラー: {1}',
  'site.releaseFailed':
    'サイト「{0}」はゲストを引き渡しませんでした ({1})。そのサイトのタスクのログを確認してください。',
  'site.released': 'ゲストを停止してロックしました。サイト「{0}」はデータを失わずに引き継げます',
  'site.releasing': 'サイト「{0}」がゲストをシャットダウンしてバックアップしています',
  'site.relinkNeedsFailback': 'ペアリングを更新できるのは、フェイルバックを許可されたサイトだけです。',
  'site.remedyHeld':
    '接続を復旧してください。相手のサイトがゲストを引き継いでいないことが確実な場合は、「ryokan site stop-waiting {0}」でも起動できます。',
  'site.remedyPaused':
    '「ryokan standby failback」で戻してください。現在のディスクはバックアップに保存されます。このサイトのゲストは強制停止してもかまいません。',
  'site.remedySilent':
    'スタンバイが古くなっている可能性があります。そのサイトが動作していて、このサイトに接続できることを確認してください。',
  'site.remedyStranded':
    '計画切り替えの実行中でなければ、相手のサイトで切り替えまたはフェイルオーバーをやり直すか、このサイトで「ryokan standby unlock VMID」を実行してください。',
  'site.remedyTwice':
    'どちらか一方を停止してください。このサイトで書き込んだデータは相手のサイトに届きません。',
  'site.remedyUnreachable':
    'そのサイトと接続を確認してください。今後使用しないサイトは「ryokan site remove {0}」で削除してください。',
  'site.resuming': '引き渡しに失敗したため、ゲストを起動し直します',
  'site.shuttingDown': 'ゲストをシャットダウンしています',
  'site.startHeld': 'ゲストを引き継いだかどうかの報告が、サイト「{0}」からまだ届いていません',
  'site.stillFollowed':
    'サイト「{0}」のゲストを保持しているスタンバイジョブがあります。先にジョブを削除してください。',
  'site.stillRunning': '次のゲストがシャットダウンしませんでした: {0}。停止してから再試行してください。',
  'site.storageNotShared': 'ストレージ「{0}」はサイト「{1}」と共有されていません。',
  'site.storageOffline': 'ストレージ「{0}」を使用できるオンラインのノードがありません。',
  'site.switchNotAllowed':
    'セカンドサイトにはゲストをシャットダウンする権限がありません。先にメインサイトで「ryokan site release {0}」または「ryokan site set {1} --allow-switch 1」を実行してください。',
  'site.tokenRejected':
    'サイト「{0}」がトークンまたはペアリングコードを拒否しました。無効化済み、使用済み、期限切れのいずれかの可能性があります。そのサイトで再発行してください。',
  'site.unreachable': 'サイト「{0}」に接続できません: {1}',
  'site.wrongCertificate':
    'サイト「{0}」のアドレスにあるサーバを拒否しました: {1}。アドレスを確認してください。サイトを再インストールした場合は、追加し直してください。',
};
