/** Japanese messages about API requests and connections. */
export const api = {
  'api.maskedSecret':
    'この値は秘密情報の伏せ字で、対応する保存済みの値がありません。実際の値を入力してください。',
  'api.nestedTooDeep': 'リクエスト本文の配列またはオブジェクトの入れ子が {0} 階層を超えています。',
  'api.readOnlyFileSystem':
    'ファイルシステムが読み取り専用のため、{0} に書き込めません。ディスクのエラーが原因のことが多いため、ディスクを確認してから、書き込み可能な状態でマウントしてください',
  'api.noAnswer': 'サーバが応答しません。',
  'api.answerNotKept':
    'この Idempotency-Key による最初の呼び出しは成功しましたが、その応答はもう保存されていません。結果を確認してください。',
  'api.contentType': 'Content-Type「{0}」には対応していません。',
  'api.interruptedCall':
    'この Idempotency-Key による最初の呼び出しの処理中にサーバが停止しました。変更が反映されているか確認し、されていなければ新しいキーでやり直してください。',
  'api.invalidKey':
    'Idempotency-Key には、空白を含まない 1 ～ 255 文字の印字可能な ASCII 文字を指定してください。',
  'api.noDryRunOfUpload': 'アップロードでは dry-run を使用できません。',
  'api.notJson': 'リクエスト本文が正しい JSON ではありません。',
  'api.notJsonObject': 'リクエスト本文には JSON オブジェクトを指定してください。',
  'api.notUtf8': 'リクエストに UTF-8 として正しくないテキストが含まれています。',
  'api.otherCall':
    'この Idempotency-Key は別の呼び出しで使用済みです。再試行では同じパスとパラメータを指定し、新しい呼び出しには新しいキーを使用してください。',
  'api.tooManyCalls': 'このアドレスからのログインなしの呼び出しが多すぎます。{0} 秒後に再試行してください。',
  'api.gatewayFailed':
    'ゲートウェイがこのリクエストを処理できませんでした。エラーはノードのログを確認してください。',
  'api.bodyTimeout': 'リクエストの本文を受信し終える前にタイムアウトしました。',
  'api.verbNotAvailable': 'メソッド「{0}」は使用できません。',
  'api.notWithToken': '「{0}」は API トークンでは使用できません。ログインしてください。',
  'api.notImplemented': 'メソッド「{0}」は実装されていません。',
  'api.notImplementedButHint': 'メソッド「{0}」は実装されていません: {1}',
  'api.chunked': 'chunked 転送エンコーディングには対応していません',
  'api.unexpectedContent': 'メソッド「{0}」に本文は指定できません',
  'api.tooLarge': 'リクエストのデータが大きすぎます',
  'api.notAStream': 'このメソッドは WebSocket ではありません。',
};
