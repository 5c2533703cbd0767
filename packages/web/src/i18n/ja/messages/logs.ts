/** Japanese messages about logs and the timeline. */
export const logs = {
  'logs.badCursor': 'このログのカーソルではありません。',
  'logs.badRange': '「until」より後の時刻は指定できません。',
  'logs.badTime': '日時が正しくありません。',
  'logs.conflict': '「{0}」と同時には指定できません。',
  'logs.tooManyBuckets': '期間の分割数が {0} を超えます。',
  'logs.tooSlow':
    'システムログの読み取りに時間がかかりすぎました。期間を短くするか、ユニットを指定してください。',
  'logs.unreadable': 'システムログを読み取れませんでした: {0}',
  'timeline.changed': '{0} が変更されました',
  'timeline.created': '{0} が作成されました',
  'timeline.deleted': '{0} が削除されました',
  'timeline.moved': '{0} がノード「{1}」からノード「{2}」に移動しました',
  'timeline.resolved': '解消: {0}',
};
