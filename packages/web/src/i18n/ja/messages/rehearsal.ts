/** Japanese translations of messages with the ID prefix `rehearsal`. */
export const rehearsal = {
  'rehearsal.dataAge': '最も古いデータの経過時間: {0} 分',
  'rehearsal.failed': '次のゲストがリハーサルに失敗しました: {0}。原因はログで確認してください。',
  'rehearsal.healthFailed': 'スタンバイ {0} は前回のリハーサルに失敗しました。',
  'rehearsal.healthFailedRemedy':
    '原因を取り除いてから、「ryokan standby rehearse {0}」をもう一度実行してください。',
  'rehearsal.healthNever': 'スタンバイジョブ「{0}」に、最近リハーサルを行っていないゲストがあります。',
  'rehearsal.healthOverdue': 'スタンバイジョブ「{0}」の定期リハーサルが予定どおりに実行されていません。',
  'rehearsal.healthRemedy':
    '「ryokan standby rehearse {0}」を実行してください。オプション rehearsal-schedule を設定すると、定期的に実行されます。',
  'rehearsal.holding': '次のコピーを {0} 分間、またはこのタスクを停止するまで残します: {1}',
  'rehearsal.noGuests':
    'リハーサルの対象になるスタンバイがありません。先に「ryokan standby update {0}」を実行してください。フェイルオーバー済みのゲストは対象外です。',
  'rehearsal.notStopped': '実行中のリハーサルを停止できませんでした: {0}',
  'rehearsal.recoveryTime': '復旧時間: ゲスト {1} 台のうち {0} 台が {2} 秒後に起動を完了しました',
  'rehearsal.stopped': 'メモリを空けるため、実行中のリハーサルを停止します',
} as const;
