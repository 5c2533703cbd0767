/** Japanese strings for the cluster's resource mappings. */
export const mappings = {
  'mappings.add': 'マッピングを追加',
  'mappings.another': 'さらに追加',
  'mappings.edit': 'マッピングを編集: {{name}}',
  'mappings.entries': 'マッピング先',
  'mappings.mdev': '仲介デバイスとして使用',
  'mappings.mdevHelp': '各ゲストは、デバイス全体ではなく、その仮想的な一部 (vGPU) を使用します。',
  'mappings.nameHelp':
    '英数字、-、_ を使用し、英字で始めてください。ゲストはこの名前でデバイスを指定します。',
  'mappings.none': 'マッピングはありません',
  'mappings.noneBody':
    'マッピングは、複数のノードにある同等のデバイスやディレクトリに付ける、クラスタ共通の名前です。マッピングを使用するゲストはマイグレーションが可能で、アクセス権もマッピングごとに設定できます。',
  'mappings.path': '{{node}} 上のディレクトリ',
  'mappings.port': 'USB ポートを指定',
  'mappings.portHelp': '無効の場合は、接続先のポートに関係なく、この種類の最初のデバイスを使用します。',
  'mappings.removeBody': 'デバイス自体には影響しません。',
} as const;
