/** Japanese messages about commands and files inside guests. */
export const exec = {
  'exec.timeout': 'ゲスト {0} のコマンドが {1} 秒以内に終了しなかったため、停止しました。',
  'exec.unpackFailed': 'ゲスト {1} の {0} にファイルを書き込めませんでした: {2}',
  'exec.paused': 'CT {0} は一時停止中です。再開してから、もう一度実行してください。',
  'exec.inputTooLong':
    '/bin/sh のない仮想マシンに渡せる入力は {0} MiB までです。データはネットワーク経由で送ってください。',
  'exec.outputTruncated':
    'ゲストエージェントは出力を 16 MiB までしか保持しないため、出力の一部が失われました。ゲスト内のファイルに出力してください。',
  'exec.agentRefuses':
    'VM {0} のゲストエージェントは {1} を許可していません。ゲスト内のエージェントの設定 (/etc/sysconfig/qemu-ga など) で許可するか、SSH を使ってください。',
};
