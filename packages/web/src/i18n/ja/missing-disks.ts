/** Japanese strings for restoring the missing disks of a node's guests. */
export const missingDisks = {
  'missingDisks.about':
    '失われたディスクを、各ゲストの使用可能な最新のバックアップからリストアします。設定と無事なディスクはそのまま残ります。途中で停止した場合は、もう一度実行すると続きから再開します。',
  'missingDisks.from': '{{disks}} を {{storage}} の {{time}} のバックアップからリストアします',
  'missingDisks.none': 'このノードに、ディスクを失ったゲストはありません',
  'missingDisks.originalStorage': '元のストレージ',
  'missingDisks.restore': 'リストア',
  'missingDisks.restored': 'リストア済み',
  'missingDisks.start': '自動起動が有効なゲストを起動する',
  'missingDisks.storage': 'リストア先のストレージ',
} as const;
