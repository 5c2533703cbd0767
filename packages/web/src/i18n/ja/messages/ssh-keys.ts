/** Japanese messages about SSH keys. */
export const sshKeys = {
  'sshKeys.encoding': '鍵が URL エンコードされた UTF-8 ではありません。',
  'sshKeys.noKey':
    '{0} 行目は SSH 公開鍵ではありません。1 行に 1 つずつ、「ssh-ed25519 AAAA… 名前」の形で指定してください。',
  'sshKeys.private':
    'これは秘密鍵です。ssh-ed25519 などの種類から始まる公開鍵を指定してください。ほかの人が秘密鍵を読めた可能性がある場合は、鍵ペアを作り直してください。',
  'sshKeys.empty': '公開鍵を 1 つ以上指定してください。',
  'sshKeys.incomplete': '{0} 番目の鍵が途中で切れています。鍵の全体をコピーし直してください。',
  'sshKeys.tooMany': 'アカウントに保存できる鍵は {0} KiB までです。使っていない鍵を削除してください。',
  'sshKeys.missing': 'ユーザー「{0}」に SSH 鍵 {1} はありません。',
};
