/** Japanese messages about power jobs and update jobs. */
export const power = {
  'power.guestLost':
    'ゲスト {0} をスキップしました。ジョブの保存時に選択したゲストは、この VMID にはもう存在しません。ジョブのゲストを選択し直してください。',
  'power.guestReplaced': 'この VMID は別のゲストに使われています。',
  'power.needsForceStop':
    'HA は時間内にシャットダウンしないゲストを強制停止します。そのため、HA のゲストをシャットダウンするには、ジョブにオプション「force-stop」が必要です。',
  'power.noAction': 'ジョブ「{0}」に有効なアクションがありません。start または shutdown を設定してください。',
  'power.ownerBlocked':
    '所有者「{0}」の権限でジョブを実行できません: {1}。ジョブを保存し直すと、保存したユーザーが所有者になります。',
  'power.runFailed': 'ゲスト {1} 台のうち {0} 台でジョブが失敗しました。タスクのログを確認してください。',
  'power.tooEarly': 'この種類のジョブは、すべてのノードをアップグレードしたあとで使用できます。',
  'power.tooManyJobs':
    'クラス「{0}」にはすでに {1} 個のジョブがあります。先に不要なジョブを削除してください。',
  'power.unknownOption': 'このジョブにオプション「{0}」はありません。',
};
