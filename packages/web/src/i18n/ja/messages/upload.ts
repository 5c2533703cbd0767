/** Japanese messages about file uploads and downloads. */
export const upload = {
  'upload.alreadyPresent': '「{0}」はすでにあり、チェックサムも一致しています',
  'upload.replaced': '既存のファイル「{0}」を置き換えました',
  'upload.mayNotReplace':
    'ボリューム「{0}」はすでにあります。置き換えるには /storage/{1} の Datastore.Allocate が必要です。別の名前を指定してください。',
  'upload.ambiguousName':
    '「{0}」は「{1}」として保存されますが、このボリュームはすでにあり、別のファイルの可能性があります。ASCII 文字だけの名前を指定してください。',
  'upload.malformed': 'アップロードのデータが multipart/form-data として正しくありません。',
  'upload.timeout': 'ファイルが送信される前にタイムアウトしました。もう一度アップロードしてください。',
  'upload.noFile': 'アップロードにファイルが含まれていません。',
  'upload.noSpace':
    'ノードにアップロード用の空き容量がありません。ノードのデータフォルダの空き容量を増やしてください。',
  'upload.aborted': 'ファイルをすべて受信する前に、アップロードの接続が切れました。',
  'upload.received': '「{0}」を受信しました ({1})',
  'upload.comparing': '{0} チェックサムを確認しています',
  'upload.checksumMatches': 'チェックサムは一致しています',
  'upload.checksumOfKindMatches': '{0} チェックサムは一致しています',
  'upload.downloading': '{0} をダウンロードしています',
  'upload.receivedSize': '{0} を受信しました',
  'upload.decompressing': '展開しています ({0})',
  'upload.redirected': '{0} にリダイレクトされました',
  'upload.sizeUnknown': 'サーバからファイルのサイズが通知されていません',
  'upload.size': 'サイズ: {0}',
  'upload.notIso': '「{0}」は ISO イメージではないようです: {1}',
};
