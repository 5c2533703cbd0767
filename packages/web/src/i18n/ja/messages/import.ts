/** Japanese messages about importing disk images and VMs. */
export const imports = {
  'import.backingFile': 'バッキングファイルが必要です。先に「qemu-img convert」で 1 つにまとめてください。',
  'import.corrupted':
    'メタデータが破損しています ({0})。「qemu-img check -r all FILE」で修復するか、コピーし直してください。',
  'import.corruptedArchive': '破損しています。',
  'import.corruptedHeader': 'ヘッダが破損しています。',
  'import.dataFile': 'データが別のファイルにあります。先に「qemu-img convert」で 1 つにまとめてください。',
  'import.descriptorOnly':
    'ほかのファイルを参照する記述ファイルです。名前が -flat.vmdk で終わるファイルをインポートしてください。スナップショットがある場合や分割されている場合は、先に「qemu-img convert」で 1 つにまとめてください。',
  'import.unknownFormat':
    '「{0}」は対応している形式のディスクイメージではありません。「qemu-img convert」で変換してください。raw ディスクの場合は import-format=raw を指定してください。',
  'import.notOneImage':
    'アーカイブ内のディスクイメージを 1 つに特定できません ({0})。展開してから、イメージを個別にインポートしてください。',
  'import.nestedArchives': '「{0}」はアーカイブが入れ子になっています。先に展開してください。',
  'import.extended':
    '「{0}」内のイメージはパーティションより短いため、ゼロで {1} まで拡張します。ファームウェアのイメージでは正常です。それ以外のイメージは圧縮前に途中で切れているため、データを確認してください。',
  'import.duplicateName': '「{0}」という名前のファイルが 2 つあります。',
  'import.emptyArchive': '中身が空です。',
  'import.tooManyDrives':
    'この VM のドライブは {0} 台を超えています。ドライブを減らしてエクスポートし、残りのディスクは個別にインポートしてください。',
  'import.emptyConfig': 'ファイルにゲストの設定がありません。移行元のノードからコピーし直してください。',
  'import.encrypted': '暗号化されています',
  'import.endMissing': 'ファイルの末尾がありません。コピーし直してください。',
  'import.fileName':
    '「{0}」はインポートできません。ファイル名の末尾を .ova や .qcow2 などの形式名にしてください。',
  'import.headerCutOff': 'ヘッダが途中で切れています',
  'import.invalidManifest': 'OVA のマニフェストの {0} 行目が正しくありません。',
  'import.invalidSize': 'サイズが正しくないファイルが含まれています。',
  'import.longHeader': 'ヘッダが長すぎます。',
  'import.longMember': 'OVA 内の「{0}」が大きすぎます。',
  'import.manyFiles': 'ファイルが {0} 個を超えています。',
  'import.memberChecksum':
    '「{0}」が、OVA のマニフェストにある {1} チェックサムと一致しません。ファイルをコピーし直してください。',
  'import.memberName': '「{0}」はファイル名だけの名前ではありません。',
  'import.missingMember':
    'マニフェストにある「{0}」が OVA に含まれていません。ファイルをコピーし直してください。',
  'import.noDescriptor': '記述ファイルがありません',
  'import.noFooter': 'ヘッダもフッタもありません。ファイルをコピーし直してください。',
  'import.noHeader': '有効なヘッダがありません',
  'import.noImage': 'この {0} イメージはインポートできません: {1}',
  'import.noOvf': 'OVF 記述ファイルがありません。',
  'import.noSize': 'サイズが 0 です',
  'import.notClosed':
    '正常に閉じられていません。移行元のホストで仮想マシンを一度起動してシャットダウンするか、Repair-VHD を実行してください。',
  'import.notOva': 'このファイルは正しい OVA ではありません: {0}',
  'import.notTar': 'tar アーカイブではありません。',
  'import.parentImage':
    '親イメージが必要です。先に「qemu-img convert」などで完全なコピーを作成してください。',
  'import.parserFailed': 'ファイルを OVA または OVF として読み取れませんでした。',
  'import.sparseFiles': 'スパースファイルが含まれています。--sparse なしで作成し直してください。',
  'import.specialFile': '「{0}」は通常のファイルではありません。',
  'import.splitImage':
    '複数のファイルに分割されています ({0})。先に「qemu-img convert」で 1 つにまとめてください。',
  'import.truncated':
    'ファイルが途中で切れています。オフセット {0} で終わっていますが、データはオフセット {1} まであります。コピーし直してください。',
  'import.truncatedRaw':
    'ファイルが途中で切れています。オフセット {0} で終わっていますが、パーティションはオフセット {1} まであります。コピーし直すか、完全なファイルであれば「truncate --size={2} FILE」で拡張してください。',
  'import.unknownVersion': 'バージョン {0} の形式には対応していません',
  'import.unreadable': '最後まで読み取れませんでした: {0}',
  'import.unusable': '「{0}」を {1} としてインポートできません: {2}',
  'import.wrongContent':
    '「{0}」のコンテンツの種類は「{1}」です。コンテンツの種類を import にしてアップロードし直してください。',
  'import.noFile': 'ファイル「{0}」は存在しません。',
  'import.noMachine': 'OVF 記述ファイルに仮想マシンの定義がありません。',
  'import.invalidOvf': 'OVF 記述ファイルの {0} 行目が正しくありません: {1}',
  'import.ovfTooLong': '長すぎます。',
  'import.ovfDoctype': '文書型宣言 (DOCTYPE) は使用できません。',
  'import.ovfElements': '要素が多すぎます。',
  'import.ovfAttributes': '属性が多すぎる要素があります。',
  'import.checking': 'アーカイブを確認しています',
  'import.checkingShort': '確認中',
  'import.descriptorTooLong': 'OVF 記述ファイルが長すぎます。',
};
