/** Japanese messages about containers. */
export const lxc = {
  'lxc.shadowIgnored':
    '/etc/shadow は「.pve-ignore.shadow」で保護されているか Nix で管理されているため、root のパスワードは変更されませんでした。コンテナ内で変更してください。',
  'lxc.volumeWithoutOwner': '{0}: 「{1}」はどのゲストのボリュームでもありません。',
  'lxc.mountFolderMissing':
    '「{1}」を含むボリュームが読み取り専用でマウントされているため、マウントポイント「{0}」のディレクトリを作成できません。コンテナを一度 stop モードでバックアップすると作成されます。',
  'lxc.noFreezer': 'このノードには cgroup の freezer がないため、コンテナを一時停止できません。',
  'lxc.freezeTimeout': '{0} 秒以内に停止できないプロセスがありました。',
  'lxc.invalidOption': '「{0}: {1}」は正しくありません: {2}',
  'lxc.cloneRunning':
    'スナップショットがないため、実行中のコンテナはフルクローンできません。先に CT {0} を停止してください ({1})。',
  'lxc.copyNoSpace': '「{0}」をコピーできません。新しいボリュームかストレージに空きがありません。',
  'lxc.receiveFailed': 'ターゲットノードで「{0}」に書き込めませんでした: {1}',
  'lxc.copyFailed': '「{0}」をコピーできませんでした: {1}',
  'lxc.noVolume': 'CT {0} に「{1}」というボリュームはありません。',
  'lxc.moveNotVolume':
    '「{0}」はストレージのボリュームではなくノードのディレクトリかデバイスなので、移動できません。',
  'lxc.moveRunning': '実行中のコンテナのボリュームは移動できません。先に CT {0} を停止してください。',
  'lxc.reassignRootfs': 'ルートファイルシステムは付け替えられません。コンテナをクローンしてください。',
  'lxc.reassignNotVolume': '「{0}」はノードのディレクトリかデバイスで、ゲストに属していません。',
  'lxc.reassignOtherIds':
    'CT {0} と CT {1} はユーザー ID の割り当て (unprivileged、lxc.idmap) が異なるため、移動先ではファイルの所有者が不明になります。',
  'lxc.protected': 'CT {0} は保護されているため削除できません。先にオプション「保護」をオフにしてください。',
  'lxc.destroyRunning': 'CT {0} は実行中のため削除できません。先に停止するか、force を指定してください。',
  'lxc.formatFailed': '{0} をフォーマットできませんでした: {1}',
  'lxc.checkUnsupported': '{0} には検査できるファイルシステム (ext4、XFS) がありません。',
  'lxc.journalNotEmpty':
    'ファイルシステムのジャーナルに未反映の変更があります。コンテナを起動して停止するか、マウントしてアンマウントしてから、もう一度検査してください。',
  'lxc.rootNotVolume':
    'rootfs: 「{0}」はストレージのボリュームではないため、ファイルを展開できません。--rootfs STORAGE:SIZE を指定してください。',
  'lxc.rootUnchanged':
    'rootfs: 「{0}」はストレージのボリュームではないため、そのまま使用します。ファイル、パスワード、SSH 鍵は書き込まれません',
  'lxc.xfsRepairFailed': 'XFS を修復できませんでした。ほかの操作をする前に {0} のコピーを取ってください。',
  'lxc.extDamaged':
    'ファイルシステムに手動での修復が必要なエラーがあります。コピーを取ってから「e2fsck {0}」を実行してください。',
  'lxc.alreadySuspended': 'CT {0} はすでに一時停止しています。',
  'lxc.notSuspended': 'CT {0} は一時停止していません。',
  'lxc.suspendFailed':
    'CT {0} を一時停止できませんでした。ディスクの応答を待っているプロセスは停止できません。理由: {1}',
  'lxc.notRunning': 'CT {0} は実行されていません。',
  'lxc.notStorageVolume':
    '「{0}」はストレージのボリュームではなく、ノードの「{1}」です。先にコンテナから切り離してください。',
  'lxc.rawNetLine':
    '「{0}」の行では、ネットワークデバイス net{1} を変更できません。「pct edit {2}」でこの行を削除し、ブリッジと VLAN は net{3} に設定してください。',
  'lxc.fileKept':
    '「{0}」はコンテナ内で変更されているため、そのまま使用します。生成し直すには、このファイルを削除してください',
  'lxc.fileReplaced': '設定の変更を「{0}」に反映しました。コンテナ内で変更された内容は「{1}」に保存しました',
  'lxc.hookFailed':
    '起動できませんでした: {0}。lxc.hook.* のコマンドには、Proxmox VE と同じく引数「VMID lxc HOOK」が渡されます。コマンドがこの引数を受け付けない場合は、「pct edit {1}」で「lxc.hook.version: 1」の行を追加してください。',
  'lxc.setupNotWritten': 'コンテナ内のファイルの一部を更新できませんでした ({0})。以前の設定のまま起動します',
  'lxc.fileMountWaits': '単一のファイルは起動時にのみマウントされます',
  'lxc.mountPointTaken': 'コンテナの「{0}」にはすでに別のものがマウントされています。',
  'lxc.mountPointBusy':
    '「{0}」はコンテナ内で使用中です。使用しているプロセスを終了するか、コンテナを再起動してください。',
  'lxc.lineBreak': '{0}: 値に改行は使用できません。',
  'lxc.checkSubvolume':
    '{0} はサブボリュームなので単独では検査できません。ストレージのファイルシステム全体を「btrfs scrub」で検査してください。',
  'lxc.namespaceFailed': 'コンテナのマウント名前空間を作成できませんでした: {0}',
  'lxc.killFailed': 'CT {0} のプロセスを強制終了できません。ストレージが応答しているか確認してください。',
  'lxc.shutdownTimeout':
    'CT {0} は {1} 秒以内にシャットダウンしませんでした。強制停止するか、コンソールを確認してください。',
  'lxc.resizeNotVolume': '{0} はノードのディレクトリかデバイスなので、サイズを変更できません。',
  'lxc.invalidSize': '「{0}」はサイズとして正しくありません。例: 10G、+2G',
  'lxc.shrinkUnsupported': '{0} の現在のサイズは {1} です。縮小には対応していません。',
  'lxc.growFileSystemFailed':
    'ボリュームは拡張しましたが、使用中のファイルシステムは拡張できません ({0})。コンテナを停止してから、もう一度同じサイズを設定してください。',
  'lxc.rootNotMapped': 'ID マップにコンテナの root が含まれていません。',
  'lxc.noRootfs': 'コンテナにルートファイルシステム (rootfs) がありません。',
  'lxc.noDevice': '{0}: 「{1}」はこのノードのデバイスではありません。',
  'lxc.startTemplate':
    'テンプレートは起動できません。CT {0} をクローンして、そのクローンを起動してください。',
  'lxc.alreadyRunning': 'CT {0} はすでに実行中です。',
  'lxc.flushFailed':
    'CT {0} のファイルを書き込めませんでした。ストレージが正常で、空き容量があることを確認してください ({1})。',
  'lxc.unmountFailed': '「{0}」をアンマウントできませんでした。使用中のプログラムがないか確認してください。',
  'lxc.imageUnusable': 'イメージ「{0}」を展開できません: {1}',
  'lxc.templateUnreadable': 'テンプレート「{0}」を開けません: {1}',
  'lxc.templateUnusable': '「{0}」はコンテナテンプレートとして使用できません: {1}',
  'lxc.deleteRootfs': 'コンテナのルートファイルシステム (rootfs) は削除できません。',
  'lxc.unprivilegedFixed':
    'unprivileged は変更できません。コンテナ内のファイルの所有者が変わってしまいます。',
  'lxc.diskProtected':
    'コンテナが保護されているため、ディスク「{0}」を削除できません。先にオプション「保護」をオフにしてください。',
  'lxc.volumeTwice': '{0} と {1} が同じボリューム「{2}」を指しています。',
  'lxc.newRootfs': 'rootfs: 新しいボリュームは空なので使用できません。別のコンテナを作成してください。',
  'lxc.noQuota': '{0}: {1} ではユーザークォータを使用できません。オプション quota を削除してください。',
  'lxc.storageNotMountable':
    '{0}: ストレージ「{1}」のボリュームはこのノードでマウントできません。別のストレージを選択してください。Ceph のストレージをコンテナに使うには、オプション krbd が必要です。',
  'lxc.sizeMissing': '{0}: 新しいボリュームのサイズを GiB で指定してください。例: {1}:8',
  'lxc.wrongContent':
    '{0}: 「{1}」はコンテンツの種類が「{2}」なので、コンテナのディスクとして使用できません。',
  'lxc.wrongFormat':
    '{0}: 「{1}」は {2} 形式のイメージです。コンテナで使用できるのは raw イメージとサブボリュームだけです。',
  'lxc.foreignVolume':
    '{0}: 「{1}」はゲスト {2} のボリュームで、中のファイルが上書きされてしまいます。コンテナを作成してから接続してください。',
  'lxc.volumeHasFiles': '{0}: 「{1}」にはすでにファイルがあるため、テンプレートの内容は書き込みません',
  'lxc.volumeMissing': '{0}: 「{1}」は存在しません。',
  'lxc.configOfContainer':
    'これはコンテナの設定ファイルです。「pct import-config {0} FILE」でインポートしてください。',
  'lxc.configOfVm':
    'これは仮想マシンの設定ファイルです。「qm import-config {0} FILE」でインポートしてください。',
  'lxc.noDhcpClient':
    '{0} に IP アドレスが割り当てられません。ノードに DHCP クライアントがありません。パッケージ busybox-static をインストールしてください。',
  'lxc.noLogin':
    'CT {0} には誰もログインできません。root のパスワードも SSH 公開鍵も設定されていません。起動後に「pct exec {1} -- passwd」でパスワードを設定してください。',
  'lxc.invalidIdmap': 'CT {0} の ID マッピングが正しくありません: {1}。「pct edit {2}」で修正してください。',
  'lxc.idmapSyntax':
    '「{0}」には、u または g、コンテナ内の最初の ID、ノード上の最初の ID、ID の個数を指定してください',
  'lxc.idmapOverlap': '「{0}」と「{1}」の範囲が重なっています (どちらもコンテナの ID {2} を含みます)',
  'lxc.idmapHostOverlap': '「{0}」と「{1}」の範囲が重なっています (どちらもノードの ID {2} を含みます)',
  'lxc.idmapFailed':
    '{0}: idmap によるファイル所有者の変換ができません ({1})。ファイルシステムが対応していない可能性があります。このオプションを削除してください。',
  'lxc.volumeBeingChecked':
    'ホスト「{0}」がこのファイルシステムを検査または拡張しています。完了までお待ちください。途中で終了した場合は、次を実行してください: tune2fs -f -E clear_mmp {1}',
  'lxc.verifyingUnused': 'ほかのノードがボリュームをマウントしていないことを確認しています',
  'lxc.waitingForMountProtection':
    '{0}: ホスト「{1}」がボリュームをアンマウントしていません。使用中でないことを確認するため、約 {2} 秒待機します',
  'lxc.mountedElsewhere':
    '{0}: 「{1}」をマウントできませんでした。ホスト「{2}」がまだ使用していないか確認してください ({3})',
  'lxc.imageStillInUse': 'イメージ「{0}」は、このノードでまだマウントされています。',
  'lxc.imageInUse':
    '別のノード ({1}) の CT {0} がイメージ「{2}」を使用しています。先にそのコンテナを停止してください。',
  'lxc.templateTooLarge':
    'テンプレート「{0}」がコンテナのディスクに収まりません。{1} 個のファイルを展開したところでディスクがいっぱいになりました。より大きいディスクを指定してください。',
  'lxc.memoryInUse':
    'コンテナは現在 {0} MiB のメモリを使用しています。上限を {1} MiB にするとプロセスが強制終了されます。プロセスを減らすか、コンテナを再起動してください。',
  'lxc.freezeTooShort':
    'CT {0} のボリューム間で整合性が取れていません。ストレージに時間がかかり、すべてのボリュームをコピーする前にコンテナが再開しました。ストレージの負荷が低いときに、再試行してください。',
  'lxc.pauseAhead': 'ボリュームをコピーする間、CT {0} を約 {1} 秒間一時停止します',
  'lxc.pauseTooLong':
    'スナップショット用にボリュームをコピーすると CT {0} が {1} 秒以上一時停止するため、自動では実行しません。手動でスナップショットを取得するか、コンテナを LVM-thin、ZFS、btrfs などのストレージに移動してください。',
  'lxc.rootOfNode': 'ルートファイルシステムがストレージのボリュームではなく、ノードの「{0}」です。',
  'lxc.freezeLost':
    'CT {0} のボリューム間で整合性が取れていない可能性があります。コンテナを一時停止していたプロセスが強制終了されました。再試行してください。',
  'lxc.fileSystemFreezeFailed': 'コンテナのファイルシステムを凍結できませんでした: {0}',
  'lxc.fileSystemThawFailed': 'コンテナのファイルシステムが凍結されたままです: {0}',
  'lxc.noTemplateFile': 'テンプレート「{0}」はノード上のファイルではありません。',
  'lxc.templatePathNeedsRoot':
    'テンプレートをパスで指定できるのは root@pam だけです。ボリューム ID を指定してください。',
  'lxc.notTemplate':
    '「{0}」のコンテンツの種類は「{1}」です。コンテナテンプレート (vztmpl) を選択してください。',
  'lxc.startFailed': '起動できませんでした: {0}',
  'lxc.exitedAtStart': 'コンテナが起動直後に終了しました: {0}',
  'lxc.checkRunning': 'CT {0} は実行中です。ファイルシステムを検査する前に停止してください。',
  'lxc.mountRunning': 'CT {0} は実行中です。ボリュームをマウントする前に停止してください。',
  'lxc.fileTooLarge': 'コンテナ内の「{0}」は大きすぎるため編集できません。',
  'lxc.fileIsFolder': 'コンテナ内の「{0}」はファイルではなくフォルダです。',
  'lxc.notFolder': 'コンテナ内の「{0}」はフォルダではありません。',
  'lxc.fileGone': 'コンテナ内の「{0}」はもう存在しません。',
  'lxc.parentNotFolder': 'コンテナ内の「{0}」の親がフォルダではありません。',
  'lxc.tooManyLinks': 'コンテナ内の「{0}」のパスにはリンクが多すぎます。',
  'lxc.passwordLineBreak': 'パスワードに改行は使用できません。',
  'lxc.mountChangeFailed': 'コンテナのマウントポイントを変更できませんでした。',
  'lxc.limitRefused':
    'カーネルが {1} の値 {0} を受け付けません。メモリの上限の場合、コンテナがそれより多くのメモリを使用している可能性があります。',
  'lxc.reassignNoPath':
    '「{0}」は移動先のコンテナの「{1}」にできません。unused0 として付け替えてから、移動先でパス (mp=) を指定して接続してください。',
  'lxc.templateNoSpace':
    'テンプレート「{0}」には {1} 以上必要ですが、コンテナのディスクの空きは {2} しかありません。より大きいディスクを指定してください。',
  'lxc.diskTooSmall':
    'コンテナのディスクが小さすぎて、テンプレート「{0}」を展開できません。より大きいディスクを指定してください。',
  'lxc.noBubblewrap':
    'テンプレートはサンドボックス内で展開するため、bubblewrap が必要です。apt install bubblewrap でインストールしてください。',
  'lxc.nestingEnabled': 'features: このテンプレートの systemd に必要なため、ネストを有効にしました。',
  'lxc.needsNesting':
    "警告: ネストが無効なため、CT {0} の systemd ユニットが失敗することがあります。次回の起動から有効にするには、次のコマンドを実行してください: pct set {1} --features '{2}'",
  'lxc.privilegedNeedsNesting':
    '警告: ネストが無効なため、CT {0} の systemd ユニットが失敗することがあります。特権コンテナで nesting=1 にするとノードの /proc と /sys にアクセスできてしまうため、非特権コンテナをおすすめします。',
  'lxc.featuresRootOnly': 'nesting 以外の features を変更できるのは root だけです。',
  'lxc.privilegedFeatures': '特権コンテナの features を変更できるのは root だけです。',
  'lxc.createdNotStarted': 'CT {0} を作成しましたが、起動できませんでした: {1}',
  'lxc.trimNotNeeded': '{0}: サブボリュームに TRIM は不要です',
  'lxc.trimReadOnly': '{0}: 読み取り専用のためスキップしました',
  'lxc.trimFailed': '{0}: TRIM を実行できませんでした: {1}',
  'lxc.mounted': 'CT {0} を「{1}」にマウントしました',
  'lxc.isNotRunning': 'CT {0} は実行されていません',
  'lxc.killing': 'LXC が時間内に終了しなかったため、強制終了します',
  'lxc.resumingToShutDown': 'コンテナは一時停止中です。シャットダウンできるように再開します。',
  'lxc.betweenStates': 'コンテナが起動または停止の途中です',
  'lxc.timeZoneMissing':
    'コンテナにタイムゾーン「{0}」がありません (パッケージ tzdata がない可能性があります)。タイムゾーンは変更しません。',
  'lxc.fileIgnored': '「.pve-ignore.{1}」があるため「{0}」は変更しません',
  'lxc.frozenForCopy':
    'ストレージがスナップショットに対応していないため、コピーが終わるまで CT {0} を凍結します',
  'lxc.frozenFor': 'コンテナは {0} ミリ秒間凍結されていました',
  'lxc.notFrozen':
    'コンテナを凍結できませんでした ({0})。ボリューム間で整合性が取れていない可能性があります。',
  'lxc.unpackErrorsIgnored': 'エラーを無視します: {0}',
  'lxc.unpacked': '「{1}」から {0} 個のファイルを展開しました',
  'lxc.nixosNetwork': 'コンテナの NixOS 設定がネットワークファイルを管理しているため、変更しません',
  'lxc.isPrivileged': '特権コンテナです: コンテナの root はこのノードの root でもあります',
  'lxc.createdPrivileged':
    '特権コンテナです: コンテナの root はこのノードの root でもあります。unprivileged=1 を推奨します。',
  'lxc.noAppArmor': 'このノードのカーネルに AppArmor がないため、コンテナはプロファイルなしで実行されます',
  'lxc.noLxcfs':
    'lxcfs が実行されていません: コンテナの free と uptime にはノードの値が表示されます (apt install lxcfs; systemctl start lxcfs)',
  'lxc.noMknod': 'features: mknod には対応していません。デバイスは dev0, dev1, … でパススルーしてください。',
  'lxc.noSwapLimit': 'swap: このノードのカーネルはスワップを計測しないため、制限は効果がありません',
  'lxc.extracting': '展開中',
  'lxc.loginNotSet':
    'root のパスワードと SSH 鍵は設定されませんでした: オペレーティングシステムを認識できません (ostype「unmanaged」)。pct enter でコンテナの中から設定するか、似たディストリビューションの ostype を指定して作成し直してください。',
  'lxc.unpackedEarlier': '以前に展開した「{0}」のファイルをコピーしました',
  'lxc.unpackedNotCached': '展開したイメージをキャッシュできませんでした: {0}',
  'lxc.unpackedNotCopied':
    'キャッシュされた「{0}」のファイルをコピーできませんでした: {1}。もう一度実行すると、イメージを展開し直します。',
  'lxc.unpackedImage': 'OCI イメージ「{0}」を展開しました',
  'lxc.stoppingAfterTimeout': 'コンテナが {0} 秒以内にシャットダウンしなかったため、強制停止します',
  'lxc.sizeNotLimited':
    '{0}: ストレージ「{1}」はクォータに対応していないため、ボリュームのサイズは制限されません',
  'lxc.backupAsTemplate': '「{0}」はバックアップです。pct restore でリストアしてください。',
  'lxc.restoreKeepsLogin':
    'パスワードと SSH 鍵は設定しません。リストアではバックアップ内のものが使われます。',
  'lxc.forceWithoutRestore': 'コンテナを置き換えられるのはバックアップだけです。',
  'lxc.monitorKilled':
    'コンテナの LXC モニタプロセスが {0} に強制終了され、コンテナも停止しました。もう一度起動してください。',
  'lxc.trimmed': '{0}: {1}',
};
