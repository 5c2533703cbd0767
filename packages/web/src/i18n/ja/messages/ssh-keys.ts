/** Japanese messages about SSH keys. */
export const sshKeys = {
  'sshKeys.encoding': '鍵が URL エンコードされた UTF-8 ではありません。',
  'sshKeys.joined': '{0} 行目に複数の鍵があります。鍵は 1 行に 1 つずつ指定してください。',
  'sshKeys.noKey':
    '{0} 行目は SSH 公開鍵ではありません。1 行に 1 つずつ、「ssh-ed25519 AAAA… 名前」の形で指定してください。',
  'sshKeys.private':
    'これは秘密鍵です。ssh-ed25519 などの種類から始まる公開鍵を指定してください。ほかの人が秘密鍵を読めた可能性がある場合は、鍵ペアを作り直してください。',
  'sshKeys.putty':
    'これは PuTTY の秘密鍵 (.ppk) です。PuTTYgen で読み込み、authorized_keys 用に表示される公開鍵をコピーしてください。',
  'sshKeys.wrapped': '{0} 行目の鍵の途中に改行があります。鍵は 1 つを 1 行で指定してください。',
  'sshKeys.badOptions':
    '{0} 番目の鍵の先頭に、OpenSSH のオプションではない文字列があります。ssh-ed25519 などの種類より前の部分を削除してください。',
  'sshKeys.otherType':
    '{0} 番目の鍵のデータは種類 {1} のものではありません。鍵の全体をコピーし直してください。',
  'sshKeys.damaged': '{0} 番目の鍵が壊れています。鍵の全体をコピーし直してください。',
  'sshKeys.tooShort':
    '{0} 番目の鍵は 1024 ビット未満のため、OpenSSH で使用できません。新しい鍵を作成してください。',
  'sshKeys.empty': '公開鍵を 1 つ以上指定してください。',
  'sshKeys.incomplete': '{0} 番目の鍵が途中で切れています。鍵の全体をコピーし直してください。',
  'sshKeys.tooMany': 'アカウントに保存できる鍵は {0} KiB までです。使っていない鍵を削除してください。',
  'sshKeys.missing': 'ユーザー「{0}」に SSH 鍵 {1} はありません。',
};
