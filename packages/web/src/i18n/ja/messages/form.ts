/** Japanese messages for client-side form validation in the web UI. */
export const form = {
  'form.balloonAboveMemory': '最小メモリはメモリ以下にしてください。',
  'form.nameTaken': '同じ名前のネットワークデバイスがすでにあります。',
  'form.noLogin': 'パスワードまたは SSH 公開鍵を入力してください。',
  'form.passwordsDiffer': 'パスワードが一致しません。',
  'form.pathNotAbsolute': 'パスは / で始めてください。',
  'form.pathTaken': 'そのマウント先はすでに使用されています。',
  'form.tooManyCpus': 'このノードでの最大値は {0} です。',
  'form.tooMuchMemory': 'このノードでの最大値は {0} MiB です。',
  'form.vmidTaken': 'VMID {0} はすでに使用されています。',
};
