/** Japanese messages about scheduled jobs. */
export const job = {
  'job.cronSyntax': '「分 時 * * 曜日 root vzdump オプション」の形式で記述してください',
  'job.exists': 'ジョブ「{0}」はすでに存在します。',
  'job.missing': 'ジョブ「{0}」は存在しません。',
  'job.notRemovable': '設定「{0}」はジョブから削除できません。',
};
