/** Japanese messages about scheduled jobs. */
export const job = {
  'job.exists': 'ジョブ「{0}」はすでに存在します。',
  'job.missing': 'ジョブ「{0}」は存在しません。',
  'job.notRemovable': '設定「{0}」はジョブから削除できません。',
};
