/** Japanese messages about storages and volumes. */
export const storage = {
  'storage.backupServerNamespace':
    'バックアップサーバ {2} のデータストア「{1}」に名前空間「{0}」がありません。サーバで作成するか、オプション「namespace」を修正してください。',
  'storage.exportDecrypts':
    '「{0}」は暗号化されていますが、エクスポートしたデータは暗号化されません。それでもエクスポートする場合は「decrypt」を設定してください。または、VM をバックアップしてください。',
  'storage.noSuchStorage': 'このストレージは存在しません。',
  'storage.baseImage': '「{0}」はベースイメージなので変更できません。',
  'storage.baseInUse': 'ベースボリューム「{0}」は、リンククローン「{1}」が使用中です。',
  'storage.baseName': '「{0}」はベースイメージにできません。名前が vm-* のイメージだけが対象です。',
  'storage.binarySnippet': '「{0}」は UTF-8 のテキストファイルではありません。',
  'storage.btrfsVolumeName': '「{0}」は btrfs のボリューム名として正しくありません。',
  'storage.cephKeyRejected':
    'ストレージ「{0}」はオフラインです。Ceph がユーザー「{1}」の鍵を受け付けません。username と keyring を確認してください。Ceph 19.2.6、20.2.4 以降のクラスタでは、暗号方式 aes を許可する必要もあります。',
  'storage.cephKeyType':
    'ストレージ「{0}」はオフラインです。ユーザー「{1}」の鍵は受け付けられず、その種類は aes ではありません。aes256k の鍵を使うには、このノードに Ceph 19.2.6 または 20.2.4 以降が必要で、カーネルのクライアントには Linux 7.0 以降が必要です。用意できない場合は、クラスタで暗号方式 aes を許可し、aes の鍵を発行してください。',
  'storage.cephLoginOption':
    'マウントオプション「{0}」は使えません。username と keyring を指定してください。',
  'storage.cephSilent': 'ストレージ「{0}」はオフラインです。Ceph クラスタが応答しません。',
  'storage.cephUserName': 'Ceph のユーザー名として正しくありません。',
  'storage.checksumLength': '{0} のチェックサムは 16 進数 {1} 桁です。',
  'storage.checksumMismatch': 'チェックサムが一致しません ({2})。実際の値: {0}、指定された値: {1}',
  'storage.contentType': 'ストレージ「{0}」はコンテンツ「{1}」に対応していません (対応: {2})。',
  'storage.controlCharacters': '制御文字は使用できません。',
  'storage.copiedToNode': 'ボリューム「{0}」をノード「{1}」に作成しました',
  'storage.copySnippet': '「{0}」のようなスニペットをコピーできるのは root@pam だけです。',
  'storage.copying': '{0} をコピーしています',
  'storage.copyingVolume': 'コピー中',
  'storage.damagedConfig': 'storage.cfg に問題があるため変更できません。先に修復してください: {0}',
  'storage.damagedImage': '{0} が破損しています。qcow2 のヘッダを読み取れません。',
  'storage.datasetCovered':
    '「{1}」の ZFS データセット「{0}」が別のマウントに隠されています。両方をアンマウントし、親から順にマウントし直してください。',
  'storage.dirVolumeName': '「{0}」はボリューム名として正しくありません。',
  'storage.disabled': 'ストレージ「{0}」は無効です。',
  'storage.diskKeyDamaged':
    'ゲスト {0} の暗号化ディスクの鍵が破損しています。設定をコピーから復元してください。',
  'storage.doesNotFit': '{0} {1} GiB はストレージ「{2}」に収まりません: 空き {3} GiB',
  'storage.downloadStatus': '{2} に対して、サーバが「{0} {1}」を返しました。',
  'storage.downloadTooLarge':
    'ファイルのサイズは {0} 以上ですが、ストレージの空き容量またはクォータの残量は {1} です。',
  'storage.exists': 'ストレージ ID「{0}」はすでに使用されています。',
  'storage.exportFormats': '「{0}」は「{1}」形式でエクスポートできません。使用できる形式: {2}',
  'storage.exportTargetFailed':
    'エクスポートを「{0}」に書き込めません: {1}。出力先が存在すること、書き込み可能であること、空き容量が十分にあることを確認してください。',
  'storage.exported': '「{0}」をエクスポートしました',
  'storage.fileExists': 'ボリューム「{0}」はすでにあります。先に削除するか、別の名前を指定してください。',
  'storage.fileName': '「{0}」は、コンテンツ「{1}」のファイル名として使用できません。',
  'storage.fileNameLength': 'ファイル名は 1 文字以上 255 文字以内で入力してください。',
  'storage.fillLimit':
    'ストレージ「{0}」の使用率は {1} % です。{2} % を超えているため、新しいボリュームを作成できません。空きを増やすか、オプション fill-limit を上げてください。',
  'storage.keptSetAside': '退避されています',
  'storage.keptUncovered': '保持ポリシーの対象ではありません',
  'storage.keptUnreadable': '読み取れません',
  'storage.metadataLimit':
    'ストレージ「{0}」のシンプールは、メタデータ領域の {1} % を使用しているため、新しいボリュームを作成できません。次のコマンドで増やしてください: lvextend --poolmetadatasize +1G VG/POOL',
  'storage.fixedLuns': 'ストレージ「{0}」: SAN のディスクは、サーバ側で管理します。',
  'storage.flatVolumeName': '「{1}」は {0} のボリューム名として正しくありません。',
  'storage.folderLink': '{0} は、シンボリックリンクでストレージの外を指しています。',
  'storage.foreignBackingFile':
    'イメージ「{0}」が、このディスクの一部ではない「{1}」を参照しています。参照を自分で設定した場合は、「qemu-img convert」でファイルを統合してください。そうでない場合は、バックアップからディスクをリストアしてください。',
  'storage.foreignReferences': '受信したイメージが壊れているか、ほかのファイルを参照しています。',
  'storage.isBase':
    '別のストレージのベースとして使用されているため、削除できません。先に「{0}」を削除してください。',
  'storage.baseType': 'ストレージ「{0}」のタイプは iscsi でも nvmeof でもありません。',
  'storage.foreignContent':
    'タイプ「{0}」のストレージには、コンテンツタイプ「{1}」を保存できません (対応: {2})。',
  'storage.foreignKey':
    '「{0}」はほかのゲストの鍵で暗号化されているため、開けません。元の VMID でインポートするか、スナップショットなしで raw+size としてエクスポートしてください。',
  'storage.foreignOption': 'タイプ「{0}」のストレージに、このオプションはありません。',
  'storage.foreignUpload':
    'アップロードされたファイルが、このノードのアップロード用ディレクトリにありません。',
  'storage.full': 'ストレージに空き容量がありません。',
  'storage.fullWith': 'ストレージに空き容量がありません: {0}',
  'storage.hasSnapshots': '「{0}」にはスナップショットがあります。先に削除してください。',
  'storage.idMismatch': 'ストレージ ID が一致しません ({0} と {1})。',
  'storage.illegalName': '「{0}」という名前は使用できません。「{1}-{2}-*{3}」の形式にしてください。',
  'storage.imageAccess': '「{0}」を読み書きできませんでした: {1}',
  'storage.imageFormat': 'ストレージ「{0}」では、形式「{2}」でこの操作はできません (対応: {3})。',
  'storage.imageFull': '「{0}」のストレージがいっぱいです。',
  'storage.imageInUse': 'イメージは、実行中のゲストかほかのプログラムが使用中です。',
  'storage.imageInUseBy': 'イメージは {0} が使用中です。先にそのゲストまたはプログラムを停止してください。',
  'storage.imported': '「{0}」をインポートしました',
  'storage.impossibleSize': 'ディスクのサイズ {0} は大きすぎます。',
  'storage.invalidUrl': '「{0}」は正しい URL ではありません。',
  'storage.invalidVolumeId': '「{0}」は有効なボリューム ID ではありません。',
  'storage.invalidVolumeName': '「{0}」は有効なボリューム名ではありません。',
  'storage.leftoverInUse':
    '「{0}」は 1 時間以内に変更されているため、ほかのノードのタスクが使用している可能性があります。しばらくしてから再試行してください。',
  'storage.leftoverMounted':
    '「{0}」内にファイルシステムがマウントされています。先にアンマウントしてください。',
  'storage.leftoverRecent':
    '途中で停止したタスクが残したか、ほかのノードのタスクが使用中です。1 時間以内に変更されています',
  'storage.leftoverReplaced':
    '途中で停止したロールバックが移動したボリュームです。唯一のコピーの可能性があります',
  'storage.leftoverSnapshot':
    'ディスクが削除されたか名前が変更されたスナップショットです。名前が変更された qcow2 ディスクがまだ依存している可能性があります',
  'storage.leftoverTemporary': '途中で停止したタスクが残した一時データです',
  'storage.loginOption':
    'マウントオプション「{0}」は使用できません。username、password、domain の各プロパティを使用してください。',
  'storage.longSnippet': '「{0}」のサイズは {1} バイトです。編集できるスニペットは {2} バイトまでです。',
  'storage.longText': 'テキストは {0} バイトあり、上限の {1} バイトを超えています。',
  'storage.keyFileMissing':
    'ストレージ「{0}」にはオプション「{1}」が設定されていますが、鍵ファイル「{2}」がありません。鍵を設定し直すか、オプションを削除してください。',
  'storage.masterWithoutKey': '「master-pubkey」は「encryption-key」と一緒にのみ使用できます。',
  'storage.missing': 'ストレージ「{0}」は存在しません。',
  'storage.mountFailed': 'ストレージ「{0}」はオフラインです。「{1}」をマウントできません ({2})。',
  'storage.mountFolder': 'ネットワークストレージのマウント先は /mnt、/media、/srv の下にしてください。',
  'storage.nestedSubvolume':
    '「{0}」は入れ子の btrfs サブボリュームです。その中のファイルはスナップショットやリンククローンに含まれず、ロールバックすると削除されます。通常のディレクトリに置き換えるか、コンテナを停止してフルクローンを作成してください。',
  'storage.newerSnapshots':
    '「{1}」には「{0}」より新しいスナップショットがあるため、ロールバックできません。「{2}」までの新しいものを先に削除してください。',
  'storage.needsDeduplicate': '重複排除バックアップにのみ適用されます。「deduplicate」も設定してください。',
  'storage.noAnswer': 'ストレージ「{0}」が応答しません。ディスクとサーバを確認してください。',
  'storage.mountSilent': '「{0}」のファイルシステムが応答しません。サーバを確認してください。',
  'storage.noAnswerYet': 'サーバがまだ応答していません。',
  'storage.noBtrfsTools':
    'btrfs コマンドがインストールされていません。ノードで apt install btrfs-progs を実行してください。',
  'storage.cephFsOtherCluster':
    'ストレージ「{0}」には別の Ceph クラスタがマウントされたままです。ストレージを無効にし、アンマウントされてから新しい設定で有効にしてください。',
  'storage.cephFsSuspended':
    'ストレージ「{0}」はオフラインです。クラスタをシャットダウンしています。このノードを使い続ける場合は「pvenode leave-ha none」を実行してください。',
  'storage.noCeph':
    'ストレージ「{0}」: このノードに /etc/ceph/ceph.conf がありません。クラスタ自身の Ceph の場合は、このノードで pveceph install を実行してください。外部の Ceph の場合は monhost を指定してください。',
  'storage.nfsInUserSpace':
    'このノードのカーネルは NFS をマウントできないため、ストレージ「{0}」では {1} を使用できません。',
  'storage.noCephPool': 'Ceph クラスタにプール「{0}」がありません。',
  'storage.noDataset':
    'このノードに ZFS データセット「{0}」がありません。先にプールをインポートしてください。',
  'storage.noDeletionGround':
    'ボリューム「{0}」は残しました。理由: {1}。削除するには pvesm free {2} を実行してください。',
  'storage.nodeCopyWarned':
    'ノード「{0}」でのコピーは警告付きで終了しました。タスク {1} のログを確認してください',
  'storage.oldBaseSnapshot':
    '「{0}」には以前のテンプレートのスナップショット「__base__」が残っているため、クローンが古いデータになります。先にストレージのツールでそのスナップショットを削除してください。',
  'storage.poolImport':
    'ZFS プール「{0}」をインポートできません: {1}。「zpool import」でディスクを確認してください。',
  'storage.datasetMountPoint':
    'ZFS データセット「{0}」のマウントポイントが「{2}」ではなく「{1}」です。プロパティ「mountpoint」を修正してください。',
  'storage.replaceFailed':
    '「{0}」を置き換えられません。内容は変更されていません。マウントされていないことと、ファイルシステムに空きがあることを確認してください。',
  'storage.cephKeyGiven': '「{1}」を開くため、Ceph プール「{0}」の鍵を QEMU に渡します: {2}',
  'storage.noKernelClient': 'このノードには、カーネルモジュール「rbd」または udev がありません。',
  'storage.notMapped':
    'カーネルが Ceph のイメージ「{0}」をマップできません。dmesg を確認してください。原因: {1}',
  'storage.noDevice':
    'デバイス {0} が現れません。dmesg と systemctl status systemd-udevd を確認してください。',
  'storage.noFileContent': 'コンテンツ「{0}」としてファイルを保存することはできません。',
  'storage.noImages': 'ストレージ「{0}」はディスクイメージに対応していません。',
  'storage.noLocalPath': '種類「{0}」のストレージのボリュームには、ノード上のパスがありません。',
  'storage.noPath': 'storage.cfg のストレージ「{0}」に絶対パスがありません。',
  'storage.noQuota': 'btrfs のクォータが無効なため、「{0}」のサイズを制限できません。',
  'storage.noShareList':
    'サーバ {0} の共有の一覧を取得できません。共有の名前を入力するか、ユーザーの権限を確認してください。',
  'storage.noSize': 'ディスクのサイズは 1 バイト以上にしてください (指定値: {0})。',
  'storage.noSnapshots': 'スナップショットを利用できません: {0}',
  'storage.mergeNoSpace':
    'スナップショットを削除するには「{1}」に一時的に {0} が必要ですが、空き容量は {2} です。空き容量を確保してから、もう一度削除してください。',
  'storage.noSpace': 'ストレージ「{2}」の空き容量が足りません (必要: {1}、空き: {3})。',
  'storage.noTarget':
    'ストレージ「{0}」はオフラインです。ポータル {1} は、このノードにターゲット「{2}」を公開していません。',
  'storage.noThinPool': 'ボリュームグループ「{0}」にシンプール「{1}」がありません。',
  'storage.noUnpacker': 'このノードには「{0}」がインストールされていません。',
  'storage.noUpload': 'ファイルがアップロードされていません。',
  'storage.noVolumeAccess': 'ストレージ「{0}」のこのボリュームにアクセスする権限がありません。',
  'storage.duplicateVolumeGroup':
    '「{0}」という名前のボリュームグループが複数あります。「pvs -o +vg_uuid」でディスクを確認し、ほかのホストのものはマップまたは接続を解除してください。そのホストがもうない場合は「vgrename UUID NAME」を実行してください。',
  'storage.noVolumeGroup': 'このノードにボリュームグループ「{0}」がありません。',
  'storage.nodeCopyFailed': 'ノード「{0}」でコピーを作成できませんでした: {1}',
  'storage.nodeFetches': 'ノード「{0}」が「{1}」を取得しています: {2}',
  'storage.noneAlone': '「none」はほかのコンテンツタイプと一緒に指定できません。',
  'storage.notBase': '「{0}」はベースイメージではありません。先にゲストをテンプレートに変換してください。',
  'storage.notBtrfs':
    'ストレージ「{0}」の {1} は btrfs ファイルシステムではありません。btrfs をマウントするか、種類「dir」を使用してください。',
  'storage.notImage': 'ボリューム「{0}」はディスクイメージではありません。',
  'storage.foreignFileSystem':
    'ストレージ「{0}」はオフラインです。{1} のファイルシステムは、これまで使用していたものと異なります。正しいディスクをマウントしてください。今後このディスクを使用する場合は、ノードで「pvesm accept-disk {2}」を実行してください。',
  'storage.ownMountAbsent':
    'ストレージ「{0}」はオフラインです。{1} に何もマウントされていません。ディスクをマウントしてください。今後そのディスクなしでフォルダを使用する場合は、ノードで「pvesm accept-disk {2}」を実行してください。',
  'storage.requiredMountAbsent':
    'ストレージ「{0}」はオフラインです。{1} に何もマウントされていません。ディスクをマウントしてください。専用のディスクがない場合は、オプション「is_mountpoint」を削除してください。',
  'storage.declaredMountAbsent':
    '{0} は既知のマウントポイントですが、何もマウントされていません。先にディスクをマウントしてください。ディスクなしでフォルダを使用する場合は、「--is_mountpoint no」を指定してください。',
  'storage.notFolder':
    'ストレージ「{0}」の種類は dir でも btrfs でもないため、ディスクを切り替える必要はありません。',
  'storage.unzeroed':
    'ボリューム「{0}」は作成が完了しておらず、以前のデータが残っている可能性があります。作成の完了を待つか、途中で終了した場合は削除してください。',
  'storage.notMounted': 'ストレージ「{0}」はオフラインです。{1} に何もマウントされていません。',
  'storage.notMultipart': 'ファイルは multipart/form-data としてアップロードしてください。',
  'storage.notOnNode': 'ストレージ「{0}」はノード「{1}」では使用できません。',
  'storage.notRegularFile': '受信したファイルは通常のファイルではありません。',
  'storage.notSetAside':
    'ボリューム「{0}」は退避されていません。ゲストまたは実行中のタスクが使用している可能性があります。',
  'storage.nulCharacter': 'テキストに NUL 文字は使用できません。',
  'storage.onlyBackups': 'ストレージ「{0}」でメモと保護を設定できるのは、バックアップだけです。',
  'storage.orphanReason':
    'このクラスタには使用しているゲストがありません。別のホストのものか、途中で停止したタスクや失われた設定によって残ったものの可能性があります',
  'storage.otherMount':
    'ストレージ「{0}」はオフラインです。{2} には「{3}」ではなく「{1}」がマウントされています。',
  'storage.outsideMount': 'ストレージのパスは「{0}」の下にしてください。',
  'storage.portalSilent': 'ストレージ「{0}」はオフラインです。iSCSI ポータル {1} が応答しません ({2})。',
  'storage.protectedLimit':
    'ストレージ「{1}」では、保護できるバックアップはゲストごとに {0} 個までです。先に、ゲスト {2} の古いバックアップの保護を解除してください。',
  'storage.protected': 'ボリューム「{0}」は保護されています。先に保護を解除してください。',
  'storage.recoverOtherType':
    'ボリューム「{0}」は、{1} {2} とは種類の異なるゲストのものです。別のゲストを選択してください。',
  'storage.recovered': '「{0}」を未使用ディスクとして {1} {2} に追加しました',
  'storage.renameUnfinished':
    'ストレージ「{2}」で「{0}」から「{1}」への名前の変更が途中で停止し、スナップショットを移動できません: {3}。ストレージを修復するか、名前が変更されたボリュームを削除してください。',
  'storage.requiredOption': '必須オプション「{0}」は削除できません。',
  'storage.resized': '{0} の新しいサイズ: {1}',
  'storage.sameSize': '{0} はすでにこのサイズです',
  'storage.scanFailed': 'サーバ {0} をスキャンできません: {1}',
  'storage.serverRefuses':
    'ストレージ「{0}」: サーバがファイルへのアクセスを拒否しました。NFS のエクスポートには rw と no_root_squash が必要です。',
  'storage.serverSilent': 'ストレージ「{0}」はオフラインです。サーバが応答しません。',
  'storage.serverUnreachable': 'ストレージ「{0}」はオフラインです。{1} のポート {2} に接続できません ({3})。',
  'storage.setAndDelete': '「{0}」の設定と削除は同時にできません。',
  'storage.setAsideSeparated':
    'ノード「{1}」のゲスト {0} がまだ使用している可能性があります。そのノードは、このノードと同じクラスタに属していません',
  'storage.setAsideUnknown': '理由は記録されていません',
  'storage.shrink': 'ディスク「{0}」({1} バイト) は縮小できません。',
  'storage.skipped': 'ストレージ「{0}」をスキップしました: {1}',
  'storage.snapshotExists': '「{1}」のスナップショット「{0}」はすでにあります。',
  'storage.snapshotFormats':
    'ストレージ「{0}」でスナップショットを使用できる形式は {1} だけです (対象:「{2}」)。',
  'storage.snapshotLarger':
    '「{1}」のスナップショット「{0}」は現在のディスクより大きいため、完全にはコピーできません。ディスクを {2} バイト以上に拡張するか、このスナップショットにロールバックしてから、もう一度実行してください。',
  'storage.snapshotMissing': 'スナップショット「{0}」は存在しません。',
  'storage.snapshotName': '「{0}」はスナップショット名として使用できません。',
  'storage.snapshotNotMounted':
    'ZFS がスナップショット「{0}」を「{1}」にマウントできませんでした。コンテナを停止し、そのデータセットをアンマウントしてからマウントし直してください。それまでは、モード「suspend」でバックアップしてください。',
  'storage.snippetChanged': '「{0}」はほかのユーザーが変更しました。読み込み直してください。',
  'storage.snippetName': '使用できる文字は英数字と _ . + = - です。先頭にピリオドは使用できません。',
  'storage.staleMapping':
    '/dev/mapper/{0} のボリュームはほかのノードで削除または名前変更されていますが、このノードでデバイスを削除できません ({1})。デバイスを使用しているプログラムを停止してください。',
  'storage.streamEnded': 'ボリュームの途中でストリームが終わりました。',
  'storage.streamNoResponse':
    '{0} のノードがポート {1} で応答しません。ノード間のネットワークとファイアウォールを確認してください。',
  'storage.streamFormat': '「{0}」は、このボリュームのストリーム形式「{1}」に対応していません。',
  'storage.descriptorPath':
    '「{0}」はコマンドのファイルディスクリプタであり、ノードからは開けません。pvesm でファイル名に「-」を指定し、パイプを使用してください。',
  'storage.exportOverVolume':
    '「{0}」はエクスポートするボリューム自体です。別のファイル名を指定してください。',
  'storage.streamTooLong':
    'ストリームが、先頭に記録されたサイズより長くなっています。pvesm export で作成したファイルを使ってください。通常のディスクイメージは qm disk import でインポートします。',
  'storage.streamHeader': 'ストリームの先頭にボリュームのサイズがありません。形式を確認してください。',
  'storage.swapNameTaken':
    '論理ボリューム「{0}」の名前はスナップショットの操作に必要です。lvrename でボリュームの名前を変更してください。',
  'storage.systemFolder': '「{0}」はシステムのディレクトリです。別のパスを指定してください。',
  'storage.taskContinues': '再開しました: ストレージ「{0}」に空きができました。',
  'storage.taskPaused':
    '一時停止中: ストレージ「{0}」の空き容量がほとんどありません。いっぱいになるとゲストのデータが失われます。空きが増えるか、ストレージのオプション fill-limit を上げると、タスクは自動的に再開します。',
  'storage.tooManyRedirects': '{0} のリダイレクトが {1} 回を超えました。',
  'storage.toolMissing':
    'このノードには「{0}」コマンドがありません。パッケージ「{1}」をインストールしてください。',
  'storage.unknownOption': '「{0}」というオプションはありません。',
  'storage.unknownType': 'ストレージの種類「{0}」には対応していません (対応: {1})。',
  'storage.unpackFailed': 'ファイルを {0} として展開できません: {1}',
  'storage.unpackedTooLarge': '展開後のファイルが空き容量 ({0}) に収まりません。',
  'storage.unsupportedType': 'ストレージ「{0}」の種類「{1}」には対応していません (対応: {2})。',
  'storage.uploadGone': 'アップロードされたファイルがなくなっています。もう一度アップロードしてください。',
  'storage.uploadTooLarge':
    'ファイルのサイズは {0} ですが、ノードでアップロードに使用できる空き容量は {1} です。',
  'storage.urlProtocol': '使用できるのは HTTP と HTTPS だけです (指定値:「{0}」)。',
  'storage.volumeCreated': 'ボリューム「{0}」を作成しました',
  'storage.volumeCreatedWithSize': 'ボリューム「{0}」を作成しました ({1})',
  'storage.volumeExists': 'ボリューム「{0}」はすでにあります。',
  'storage.volumeGone': 'ボリューム「{0}」はすでにありません',
  'storage.volumeInUse':
    'ボリューム「{0}」は、ゲスト {1} が「{2}」として使用しています。先にそのゲストから切り離してください。',
  'storage.volumeLink': 'ボリューム「{0}」は、シンボリックリンクでストレージの外を指しています。',
  'storage.volumeMissing': 'ボリューム「{0}」は存在しません。',
  'storage.volumeNotFile': 'ボリューム「{0}」は通常のファイルではありません。',
  'storage.volumeNotRemoved': 'ボリューム「{0}」は削除していません: {1}',
  'storage.volumeRemoved': 'ボリューム「{0}」を削除しました',
  'storage.volumeRenamed': 'ボリューム「{0}」の名前を「{1}」に変更しました',
  'storage.volumeWithoutStorage': 'ボリュームのストレージを指定してください。',
  'storage.wrongExtension': '拡張子が正しくありません: 「{0}」は「{1}」には使用できません ({2})',
  'storage.wrongTarget': '「{0}」には、コンテンツ「{1}」を保存できません。',
  'storage.deduplicatedNotCopied':
    '「{0}」は重複排除されたバックアップのため、ファイルとしてコピーまたはエクスポートできません。別のストレージへのコピーには「vzdump copy」を使用してください。',
  'storage.copyFillsStorage':
    'ストレージの空き容量がほとんどなくなったため、「{0}」のコピーを中止しました。空き容量を増やしてから、もう一度実行してください。',
  'storage.copyLosesSnapshots':
    '「{0}」には、コピーに含まれないスナップショットがあります: {1}。「delete」を指定せずにコピーし、スナップショットが不要になってから削除してください。',
  'storage.downloadFailed': '{0} をダウンロードできませんでした: {1}',
  'storage.serverUntrusted': 'サーバの証明書を検証できません ({0})',
  'storage.serverUnknown': 'サーバの名前を解決できません',
  'storage.connectionRefused': 'サーバが接続を拒否しました',
  'storage.connectionClosed': 'サーバが接続を切断しました',
  'storage.immutable': 'バックアップ「{0}」は変更不可のため、{1} まで削除できません。',
  'storage.bucketHostName': '「{0}」は有効なホスト名ではありません。「virtual-hosted」を無効にしてください。',
  'storage.bucketListIncomplete': 'オブジェクトの一覧が不完全です。',
  'storage.bucketLockLapsed':
    'バケット内のロックを更新できませんでした。サービスへの接続を確認してください。',
  'storage.bucket': 'バケット「{0}」を使用できません: {1}',
  'storage.backupServer': 'バックアップサーバ {0} の応答: {1}',
  'storage.backupServerLogin':
    'バックアップサーバ {0} にログインできません。レルム付きのユーザー名とパスワードを確認してください。',
  'storage.onlyBackupsHere': 'ストレージ「{0}」にはバックアップだけを保存できます。',
  'storage.serverTimeout': 'サーバが応答しません',
};
