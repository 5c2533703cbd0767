/** Japanese messages about converting the config of an imported guest. */
export const conversion = {
  'conversion.fixedKey': 'このオプションはインポート時には変更できません。',
  'conversion.addedToBackups':
    'Proxmox VE と異なり、「{0}」のボリューム ({1}) もバックアップされます。除外するには backup=0 を設定してください。',
  'conversion.hostResource':
    '「{0}」は以前のホストのものです。ゲストはこれを使用できず、その中のデータもありません。',
  'conversion.invalidOverride': '「{0}」はこのオプションの値として正しくありません。',
  'conversion.machine':
    'このノードの QEMU には「{0}」がないため、最も近いバージョン「{1}」を使用します。Windows 以外のゲストに影響することはほとんどありません。',
  'conversion.nothingToOmit': '除外するよう指定されたオプションは、このゲストにはありません。',
  'conversion.omitted': '指定どおり「{0}」を除外します。',
  'conversion.otherGuest': '--{0} で指定されたゲスト「{1}」は選択されていません。ID を確認してください。',
  'conversion.set': '指定どおり「{0}」に設定します。',
  'conversion.setAndOmitted':
    'このオプションには設定と除外の両方が指定されています。どちらか一方にしてください。',
  'conversion.unknownKey': 'この種類のゲストには、このオプションはありません。つづりを確認してください。',
  'conversion.unstartable': '次の問題を解消するまで、ゲストは起動できません: {0}',
  'conversion.windowsMachine':
    'このノードの QEMU には「{0}」がないため、最も近いバージョン「{1}」を使用します。Windows が新しいハードウェアとして検出し、ネットワークアダプターの固定アドレスが失われたり、BitLocker が回復キーを要求したりすることがあります。バージョンを維持するには、対応する QEMU を先にインストールしてください。',
};
