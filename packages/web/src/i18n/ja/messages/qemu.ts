/** Japanese messages about VMs. */
export const qemu = {
  'qemu.addressableMemory':
    'メモリのホットプラグを使用する場合、ゲストの CPU が扱えるメモリは {0} MiB までです。cpu: host にするか phys-bits を大きくしてください。',
  'qemu.agentOff':
    'ゲストエージェントが無効です。オプション agent を有効にして、仮想マシンを起動し直してください。',
  'qemu.alreadyRunning': 'VM {0} はすでに実行中です。',
  'qemu.armMachine': 'machine: 「virt」は ARM ゲスト用です。x86 ゲストには pc か q35 を指定してください。',
  'qemu.balloonTooLarge': '{0} MiB は memory ({1} MiB) を超えています。',
  'qemu.notADisk': "'{0}' はこの VM のディスクではありません。この VM のディスク: {1}。",
  'qemu.burstBelowLimit': '{0}{1} のバースト上限は、通常の上限以上にしてください。',
  'qemu.cdromSize': '「{0}」は CD-ROM なので拡張できません。',
  'qemu.cdromVolume':
    '{0}: CD-ROM ドライブには、新しいボリュームではなく既存の ISO イメージを指定してください。',
  'qemu.cloneTpmRunning': 'VM {0} の実行中は TPM ステートをクローンできません。先に停止してください。',
  'qemu.copyEndedEarly': 'ブロックジョブが途中で終了しました。',
  'qemu.copyFailed': 'ディスクをコピーできませんでした: {0}',
  'qemu.copyJobGone':
    'コピーのブロックジョブ「{0}」が QEMU にありません。外部からキャンセルされた可能性があります。',
  'qemu.copyNoSpace': 'コピー先のストレージに空き容量がありません。',
  'qemu.destroyRunning': 'VM {0} は実行中のため削除できません。先に停止してください。',
  'qemu.diskNoVolume': 'ディスク「{0}」にはボリュームがありません (現在の値: {1})。',
  'qemu.diskNotOpen': '「{0}」は、実行中の仮想マシンのイメージファイルではありません。',
  'qemu.emptyDisk': '{0}: 0 GiB のディスクは作成できません。サイズを GiB で指定してください (例: {1}:32)。',
  'qemu.resizeHostDisk':
    '「{0}」はノードのデバイスかファイルです。VM を停止してから、ノード上でサイズを変更してください。',
  'qemu.moveHostDisk':
    '「{0}」はストレージのボリュームではなく、ノードのデバイスかファイルのため、移動できません。',
  'qemu.hostDisk':
    '「{0}」はストレージのボリュームではなく、ノードのデバイスかファイル ({1}) です。先に切り離してください。',
  'qemu.importSize': '{0}: import-from ではイメージのサイズが使用されます。「{1}:0」と指定してください。',
  'qemu.importTarget': '{0}: import-from は新しいディスクに使用します (例: local:0)。',
  'qemu.inOption': '{0}: {1}',
  'qemu.intelIommu': 'viommu=intel には machine: q35 が必要です。',
  'qemu.iommuBits': 'viommu=intel の aw-bits は 39 か 48 です。',
  'qemu.isaAgentPort': 'type=isa は serial3 のポートを使用します。serial3 を削除してください。',
  'qemu.isoAsDisk': '{0}: 「{1}」は ISO イメージです。media=cdrom を追加してください。',
  'qemu.largeMtu': 'mtu={0} はブリッジ「{1}」の MTU ({2}) を超えています。',
  'qemu.clockSet': 'ゲストの時刻を合わせました',
  'qemu.clockNotSet': 'ゲストの時刻を合わせられませんでした: {0}',
  'qemu.bootWithoutState':
    '{0} Proxmox VE や新しい QEMU で保存されたメモリは、ここでは読み込めません。電源断の後と同じ状態でディスクから起動するには、「{1}」を実行してください。',
  'qemu.loadStateFailed': 'VM ステート「{0}」を読み込めませんでした: {1}',
  'qemu.longSerial': 'シリアル番号「{0}」が {1} 文字を超えています。',
  'qemu.memoryOfNode':
    'VM {0} には {1} MiB のメモリが設定されていますが、ノード全体で {2} MiB しかありません。オプション memory を小さくしてください。',
  'qemu.mergeRunning':
    '「{0}」はリンククローンです。QEMU {1}.{2} では、実行中にスナップショットを統合できません (QEMU {3} 以降で可能)。先に仮想マシンをシャットダウンしてください。',
  'qemu.moveCdrom': '「{0}」は CD-ROM なので移動できません。',
  'qemu.moveRunning': 'VM {1} の実行中は「{0}」を移動できません。先に停止してください。',
  'qemu.moveUnconfigured':
    'ディスク「{0}」は移動できません。別のストレージに移動できるのは、設定済みのディスクだけです。',
  'qemu.movedDiskRounded':
    '「{0}」の新しいボリュームは元のボリュームよりわずかに大きくなっています。ディスクのサイズ変更やマイグレーションの前に VM を再起動してください',
  'qemu.nativeIo':
    'aio=native には cache=none か cache=directsync と、ダイレクト I/O に対応したストレージが必要です。',
  'qemu.newerMachine':
    'machine: 「{0}」には QEMU {1}.{2} が必要ですが、このノードは {3} です。Debian の backports などから新しい QEMU をインストールするか、machine を「{4}-{5}」にしてください。後者の場合、Windows が新しいハードウェアとして認識することがあります。',
  'qemu.noAgentChannel': 'ゲストエージェントの通信路なしで起動しています。仮想マシンを起動し直してください。',
  'qemu.noCdromYet':
    '実行中の仮想マシンには、まだ CD-ROM ドライブ「{0}」がありません。仮想マシンを起動し直すと追加されます。',
  'qemu.noCpuOption': 'QEMU プロセス {0} は、オプション「-cpu」なしで起動されています。',
  'qemu.noDisc': '{0}: 「{1}」は CD-ROM ドライブに挿入できません。',
  'qemu.noDisk': 'ディスク「{0}」は存在しません。',
  'qemu.noFreeIsaPort':
    'type=isa にはシリアルポートが必要ですが、serial0〜serial3 で 4 つとも使用中です。1 つ削除してください。',
  'qemu.noHugepages': 'このノードでは {0} MiB のヒュージページを使用できません。',
  'qemu.noIoUring': 'このノードでは io_uring を使用できません。',
  'qemu.noMac': 'MAC アドレスがありません。ネットワークデバイスを保存し直すと割り当てられます。',
  'qemu.noReason': 'QEMU から理由が報告されませんでした。',
  'qemu.noRunningDisk': '実行中の仮想マシンにディスク「{0}」は存在しません。',
  'qemu.noSerialPort': '「{0}」にはシリアルポートが必要です。「{1}: socket」を設定してください。',
  'qemu.noSev': 'AMD SEV にはまだ対応していません。',
  'qemu.noStateStorage':
    'この仮想マシンには、状態を保存できるストレージがありません。vmstatestorage に、コンテンツ「images」に対応したストレージを指定してください。',
  'qemu.noTdx': 'Intel TDX にはまだ対応していません。',
  'qemu.noUsbDevice': 'host か mapping を指定してください。',
  'qemu.notDrive': '「{0}: {1}」はドライブの設定として正しくありません。',
  'qemu.notPrepared': '{0}: 起動の準備ができていません: {1}',
  'qemu.notRunning': 'VM {0} は実行されていません。',
  'qemu.notUrlEncoded': '{0}=「{1}」は URL エンコードされていません。',
  'qemu.numaMemory': 'memory を指定してください。',
  'qemu.noHostNodes': 'hostnodes に指定された NUMA ノード ({0}) がこのノードにありません。',
  'qemu.numaPolicy': 'policy には hostnodes も指定してください。',
  'qemu.numaSum': 'NUMA ノードの合計は {0} MiB ですが、memory は {1} MiB です。',
  'qemu.onlyX86': 'このノードでは x86_64 のゲストのみ実行できます。',
  'qemu.openQuote': '引用符が閉じられていません。',
  'qemu.pcieChipset': 'pcie=1 には machine: q35 が必要です。',
  'qemu.protected': 'VM {0} は保護されているため削除できません。先に保護オプションを無効にしてください。',
  'qemu.protectedDisk':
    '保護されているため、ディスク「{0}」を削除できません。先に保護オプションを無効にしてください。',
  'qemu.readOnlyEfidisk': 'ファームウェアが書き込む必要がありますが、ボリュームが読み取り専用です。',
  'qemu.reassignCdrom': '「{0}」は CD-ROM なので、別の仮想マシンに移動できません。',
  'qemu.reassignOptions':
    '「{0}」のオプションは「{1}」では使用できません。先に変更するか、「unused0」に移動してから接続してください。',
  'qemu.romPath': 'romfile には {0} 内のファイル名だけを、パスなしで指定してください。',
  'qemu.sameVolume': '{0} と {1} が同じボリューム「{2}」を指しています。',
  'qemu.saveStateAborted': 'VM ステートの保存が途中で止まりました。',
  'qemu.saveStateFailed': 'VM ステートを保存できませんでした: {0}',
  'qemu.shrinkDisk': 'ディスクは縮小できません。「{0}」の現在のサイズは {1} です。',
  'qemu.smallMtu': 'mtu={0} は 576 未満です (1 はブリッジと同じ値)。',
  'qemu.snapshotIothread':
    '「{0}」は iothread=1 で、スナップショットを別ファイルに保存します。この組み合わせは、QEMU {1} では実行中に使用できません (QEMU {2}.0 以降で可能)。仮想マシンをシャットダウンするか、ディスクの iothread を無効にしてください。',
  'qemu.snapshotOption': 'snapshot=1 (書き込みの破棄) には対応していません。',
  'qemu.snapshotsDiffer':
    '「{0}」のスナップショットが、実行中の仮想マシンとストレージで一致しません。仮想マシンをシャットダウンしてから、再試行してください。',
  'qemu.startTemplate': 'テンプレートは起動できません。VM {0} をクローンして、それを起動してください。',
  'qemu.stateForeignKey': 'このクラスタにない鍵で暗号化されています。',
  'qemu.stateNotSavable':
    'VM ステートは保存できません ({0})。メモリなしでスナップショットを取得するか、デバイスを削除してください。',
  'qemu.stateStorageFull':
    'VM ステートを保存するストレージに空き容量がありません。空き容量を増やすか、vmstatestorage に別のストレージを指定してください。',
  'qemu.stateTooLarge': 'VM ステートが、保存先のボリューム ({0}) に収まりません。',
  'qemu.switchUnrecorded':
    'ディスクの移動を設定に保存できなかったため、VM {0} は一時停止しています。クォーラムを回復するかノードの空き容量を確保してから、VM を再開してください。',
  'qemu.tooManyCpus': 'vCPU {0} 個は、このノードの CPU 数 ({1}) を超えています。',
  'qemu.tooManyVcpus': '{0} は ソケット数 × コア数 = {1} を超えています。',
  'qemu.tooMuchMemory': '{0} MiB は、このノードのメモリ ({1} MiB) を超えています。',
  'qemu.totalAndSingleLimit': '{0} は読み書き合計の上限なので、{1}_rd や {2}_wr と同時には指定できません。',
  'qemu.unevenPages': '{0} MiB は {1} MiB のページに分割できません。',
  'qemu.unevenSockets': '{0} MiB は {1} ソケットに均等に分けられません。',
  'qemu.unfitStateStorage':
    'ストレージ「{0}」には VM ステートを保存できません。別のストレージを選択してください。',
  'qemu.unknownCpu': 'QEMU {0} はプロセッサの種類「{1}」に対応していません。別の種類を選択してください。',
  'qemu.unplugFailed': '「{0}」を今は切り離せません: {1}',
  'qemu.unplugPaused': 'ゲストが一時停止中のため、デバイスを解放できません。先に再開してください。',
  'qemu.unplugRefused':
    'ゲストがデバイスの切り離しを拒否しました。ゲスト内で使用中でないか確認してください。',
  'qemu.unplugTimeout':
    'ゲストが {0} 秒以内にデバイスを解放しませんでした。OS が起動していて、デバイスを使用していないことを確認してください。',
  'qemu.usbAddress': '「{0}」は VENDOR:PRODUCT 形式でも BUS-PORT 形式でもありません。',
  'qemu.virtioCdrom':
    'VirtIO Block は CD-ROM ドライブにできません。ide、sata、scsi のいずれかを使用してください。',
  'qemu.volumeInUse':
    '「{0}」のボリュームは QEMU が使用中です ({1})。後でもう一度試すか、仮想マシンをシャットダウンしてください。',
  'qemu.cpuModelExists': 'カスタム CPU モデル「{0}」はすでに存在します。',
  'qemu.noMigration':
    '{0}: マイグレーションにはまだ対応していません。このオプションを付けずに起動してください。',
  'qemu.invalidKeys': '「{0}」はキーの組み合わせではありません。例: ctrl-alt-delete',
  'qemu.createdNotStarted': 'VM {0} を作成しましたが、起動できませんでした: {1}',
  'qemu.isNotRunning': 'VM {0} は実行されていません。',
  'qemu.killing': 'QEMU が時間内に終了しなかったため、強制終了します',
  'qemu.resumingToShutDown': 'ゲストは一時停止中です。シャットダウンできるように再開します。',
  'qemu.bootOrderEmpty': 'boot: ブート順序が空のため、ファームウェアがブートデバイスを選択します',
  'qemu.efiTypeForced':
    'efidisk0: このマシンタイプで使用できるファームウェアは efitype=4m だけのため、これを使用します',
  'qemu.fileSystemsFrozen': 'ゲストのファイルシステム {0} 個を凍結しました',
  'qemu.copyNotFrozen': '{0}。コピーはクラッシュコンシステントです。',
  'qemu.usbMissing': '{0}: {1} がノードに接続されていません。接続するとゲストに渡されます。',
  'qemu.waitsForHugepages': 'ほかの VM がヒュージページを確保するまで待機しています。',
  'qemu.hugepagesTaken': 'ノードで {1} MiB のヒュージページを {0} 個追加で割り当てました',
  'qemu.copyingSource': '{0}: 「{1}」をコピーしています ({2})',
  'qemu.stoppingInstead': '{0} 強制停止します',
  'qemu.agentNotRunning': 'QEMU ゲストエージェントが動作していません。',
  'qemu.agentSilent':
    'QEMU ゲストエージェントが動作していません: {0} ミリ秒以内に応答がありませんでした。処理中か、停止している可能性があります。',
  'qemu.agentAsked': 'ゲストエージェントにシャットダウンを要求しました',
  'qemu.powerButton': '{0} ACPI でシャットダウンを要求します',
  'qemu.tpmEncrypted': '「{0}」は暗号化されています。raw 形式か qcow2 形式を使用してください。',
  'qemu.tpmNeedsFuse':
    '「{0}」には /dev/fuse が必要ですが、このノードにはありません。カーネルモジュール fuse を読み込むか、TPM ステートをローカルストレージに raw 形式で移動してください。',
  'qemu.tpmNotAdopted':
    'マイグレーション後にボリュームを開けなかったため、TPM への変更が保存されません: {0}。ストレージを確認してから、VM をシャットダウンして起動し直してください。',
  'qemu.tpmNew': 'tpmstate0: 新しい TPM ステートを専用の鍵で初期化しています',
  'qemu.savingMemory': 'メモリを保存中',
  'qemu.pausedFor': 'ゲストは {0} ミリ秒間一時停止していました',
  'qemu.cloudInitMade': 'cloud-init イメージ「{0}」を生成しました',
  'qemu.ofJob': '{0}: {1}',
  'qemu.pausingInstead': 'ファイルシステムを静止しないため、ゲストを短時間だけ一時停止します',
  'qemu.limitsIgnored': '{0}: scsiblock=1 では I/O 制限を使用できないため、無視します',
  'qemu.noAvx512': 'cpu: KVM なしでは AVX-512 を使用できないため、x86-64-v3 を使用します',
  'qemu.physBitsIgnored': 'cpu: guest-phys-bits には QEMU 9.1 が必要なため、無視します',
  'qemu.iothreadIgnored': '{0}: iothread には scsihw: virtio-scsi-single が必要なため、無視します',
  'qemu.scsiblockIgnored': '{0}: scsiblock にはノードの SCSI ディスクが必要なため、無視します',
  'qemu.audioNeedsSpice':
    'audio0: driver=spice には vga: qxl または virtio が必要なため、音声は出力されません',
  'qemu.efiDiskUnused':
    'efidisk0 は使用されません: ファームウェアが OVMF ではなく SeaBIOS です (オプション bios)',
  'qemu.secureBootNeedsQ35':
    'efidisk0: このノードのファームウェアは、マシンタイプ q35 でのみセキュアブートに対応しています。「machine」を q35 に設定するか、pre-enrolled-keys=0 を指定してください。',
  'qemu.efiStoreInvalid':
    'efidisk0: 「{0}」に有効な UEFI 変数がないため、変更しませんでした。リストアするか、新しい EFI ディスクを作成してください。',
  'qemu.efiStoreFull':
    'efidisk0: 「{0}」に証明書を追加する空きがないため、変更しませんでした。VM を一度起動してファームウェアに領域を整理させ、シャットダウンしてから再試行してください。',
  'qemu.notEnrolled': 'efidisk0: 証明書を登録できませんでした: {0}',
  'qemu.enrollRunning':
    'VM {0} は実行中です。BitLocker を使用している場合は保護を一時停止し、VM をシャットダウンしてから再試行してください。',
  'qemu.enrollTemplate':
    'VM {0} はテンプレートです。クローンを作成し、そのクローンに証明書を登録してください。',
  'qemu.enrollNoDisk':
    'VM {0} には EFI ディスクがありません。pre-enrolled-keys=1 を指定して追加してください。',
  'qemu.enrollForeign':
    'efidisk0: 「{0}」は VM {1} のボリュームではありません。先に import-from でコピーしてください。',
  'qemu.certificateEnrolled': 'efidisk0: 「{0}」を登録しました',
  'qemu.certificatesSkipped':
    'efidisk0: 対応する 2011 年版の証明書がディスクにないため、{0} は登録しませんでした。',
  'qemu.certificatesCurrent': 'efidisk0 には Microsoft の 2023 年版の証明書がすべて登録されています',
  'qemu.certificatesOld':
    'efidisk0 には、新しいブートローダに必要な Microsoft の 2023 年版セキュアブート証明書がない可能性があります。BitLocker を使用している場合は保護を一時停止し、VM をシャットダウンしてから「qm enroll-efi-keys {0}」を実行してください。',
  'qemu.bitLocker':
    '警告: 事前に「manage-bde -protectors -disable C:」で保護を一時停止していない場合、セキュアブート証明書の変更後に BitLocker の回復キーが必要になります。TPM を利用するほかの暗号化も同様です。',
  'qemu.networkBootNeedsRng':
    'UEFI のネットワークブートには乱数源が必要です。使用する場合は「qm set {0} --rng0 source=/dev/urandom」を実行してください。',
  'qemu.windowsDiskSmall':
    'Windows 11 には 64 GiB 以上のディスクが必要ですが、最大のディスクは {0} GiB です。',
  'qemu.legacyIgdNeeds':
    'legacy-igd=1 には machine: pc と vga: none が必要です。rombar=0、x-vga、mdev とは併用できません。',
  'qemu.legacyIgdAddress': 'legacy-igd=1 を指定できるのは、00:02.0 にある Intel 内蔵グラフィックスだけです。',
  'qemu.secureBootOff':
    'efidisk0 にはキーが登録されていますが、セキュアブートは無効です。このノードのファームウェアは、マシンタイプ q35 でのみセキュアブートに対応しています。「machine」を q35 に設定してください。',
  'qemu.efiVariablesUnreadable':
    'efidisk0: 「{0}」に有効な UEFI 変数がないため、ゲストは既定の変数で起動します。',
  'qemu.efiDiskUpgraded':
    'efidisk0: このノードには 2 MB のファームウェアがないため、ゲストは efitype=4m の「{0}」を使用します。ボリューム「{1}」は残してあります。',
  'qemu.secureBootWeak':
    'セキュアブート: このチップセットではゲストのカーネルが回避できます。machine: q35 で防止できます。',
  'qemu.noEfiDisk': 'efidisk0 がありません: ブートエントリなどの UEFI 変数は、ゲストの停止時に失われます',
  'qemu.awBitsIgnored': 'machine: viommu=virtio の aw-bits には QEMU 9.0 が必要なため、無視します',
  'qemu.usbNeedsSpice':
    '{0}: USB リダイレクトには SPICE ディスプレイ (vga: qxl または virtio) が必要なため、使用されません',
  'qemu.noSuchCdrom': '実行中のゲストにこの CD/DVD ドライブがありません',
  'qemu.trayForced': '{0}: ゲストがトレイをロックしているため、強制的に開きました',
  'qemu.hotplugNoCpu': 'このゲストのオプション hotplug に「cpu」が含まれていません',
  'qemu.cpuFromStart': 'CPU {0} はゲストの起動時から存在するため、実行中は削除できません',
  'qemu.cdromOptions': 'CD/DVD ドライブのオプションは、ゲストの実行中には変更できません',
  'qemu.driveOptionsFixed': '{0} は、ゲストの実行中には変更できません',
  'qemu.isBootDisk':
    'ゲストはこのディスクから起動します。今すぐ削除するには、先にオプション boot から「{0}」を削除してください。',
  'qemu.spareController':
    'VM {0} には削除したデバイスのコントローラが残っているため、メモリのマイグレーションも保存もできません: {1} VM をシャットダウンしても、コントローラは削除されます。',
  'qemu.usbControllersChange': 'この変更では、ゲストの起動時に作成される USB コントローラが変わります',
  'qemu.memoryLayoutChanges': 'この変更では、ゲストの起動時に決まるメモリモジュールの構成が変わります',
  'qemu.controllerRemains': '{0} を削除しましたが、コントローラはまだ削除できていません: {1}',
  'qemu.memoryModules': 'メモリモジュールの単位では、ゲストの実行中に設定できるのは {0} MiB までです',
  'qemu.bridgeMtuSmaller':
    'ゲストの MTU は {0} ですが、「{1}」が転送できるのは {2} までです。ゲストを再起動するか、デバイスを削除して追加し直してください',
  'qemu.noSuchNetworkDevice': '実行中のゲストにこのネットワークデバイスがありません',
  'qemu.agentChannel': 'ゲストエージェントのチャネルは、ゲストの起動時に作成されます',
  'qemu.noUsbController': 'ホットプラグに対応する USB コントローラなしでゲストが起動されています',
  'qemu.spiceUsbPorts': 'SPICE の USB リダイレクト用ポートは、ゲストの起動時に作成されます',
  'qemu.stepNotReverted': '{0} {1} を元に戻せませんでした: {2}',
  'qemu.memoryLoaded': '「{0}」からメモリを読み込みました',
  'qemu.memorySaved': 'メモリ {0} を保存しました',
  'qemu.pausedWithoutKvm': 'ゲストは KVM なしで実行されているため、メモリの保存中は一時停止します',
  'qemu.memoryProgress': '{0} を保存しました。残り {1}',
  'qemu.memoryTooBusy': 'ゲストのメモリの変更が保存より速いため、残りの保存中は一時停止します',
  'qemu.memoryVolumeCreated': 'メモリ用のボリューム「{0}」を作成しました',
  'qemu.memoryVolumeRemoved': 'メモリを保存したボリューム「{0}」を削除しました',
  'qemu.memoryOfOtherVm':
    'メモリの保存データ「{2}」は VM {1} も必要としているため、VM {0} を再開できません。代わりにディスクから起動するには「{3}」を実行してください。',
  'qemu.memoryVolumeKept': '不要になったメモリの保存データ「{0}」を削除できませんでした: {1}',
  'qemu.hotplugNoMemory': 'このゲストのオプション hotplug に「memory」が含まれていません',
  'qemu.hotplugNoDisk': 'このゲストのオプション hotplug に「disk」が含まれていません',
  'qemu.hotplugNoNetwork': 'このゲストのオプション hotplug に「network」が含まれていません',
  'qemu.hotplugNoUsb': 'このゲストのオプション hotplug に「usb」が含まれていません',
  'qemu.memoryNeedsNuma':
    'メモリのホットプラグには numa: 1 が必要で、独自の NUMA ノード (numaN) とは併用できません',
  'qemu.memoryAboveNode': '{0} MiB はこのノードのメモリ ({1} MiB) を超えています',
  'qemu.busNotPluggable':
    '{0} ドライブはホットプラグできません。virtio か、VirtIO SCSI の scsi を使用してください。',
  'qemu.controllerNotPluggable':
    'SCSI コントローラ「{0}」はホットプラグに対応していません。VirtIO SCSI は対応しています。',
  'qemu.isaNotPluggable': '{0} は ISA デバイスのため、ホットプラグできません',
  'qemu.notFrozen': 'ゲストエージェントはファイルシステムを凍結できませんでした: {0}',
  'qemu.thawPending': '{0} 凍結されたままのファイルシステムは、応答が戻ったときに解除されます。',
  'qemu.memoryNotPluggable':
    'ゲストは削除できないメモリ {0} MiB で起動されていますが、{1} MiB にするには {2} MiB が必要です。1024 MiB 以上では 512 MiB 単位で変更できます。',
  'qemu.balloonFixed': 'バルーンデバイスは、ゲストの停止中にだけ追加または削除できます',
  'qemu.thawUnconfirmed':
    'ゲストエージェントから、ファイルシステムの凍結解除の確認が得られませんでした ({0})。ゲストを確認してください。qm agent {1} fsfreeze-thaw で解除できます。',
  'qemu.migrationEnded': 'QEMU がマイグレーションの状態として「{0}」を報告しました。',
  'qemu.noS3':
    'マシンに ACPI S3 がないため、VM {0} はスリープから復帰できません。オプション machine に enable-s3=1 を設定して VM を再起動するか、代わりに一時停止してください。',
  'qemu.agentBusy': 'VM {0} のゲストエージェントは {1} を処理中です。終了後に再試行してください。',
  'qemu.diskNotInGuest':
    '実行中のゲストにディスク「{0}」がありません。最近追加した場合は、ゲストの再起動後に使用できるようになります。',
  'qemu.invalidOption': '「{0}: {1}」は無効な値です: {2}',
  'qemu.cpuModelMissing': 'CPU モデル「{0}」は存在しません。',
  'qemu.cpuModelInvalid': '{1} の CPU モデル「{0}」は無効です: {2}',
  'qemu.importImageAsDisk':
    '{0}: 「{1}」はインポート用のイメージのため、変更できません。import-from={2} で新しいディスクを作成してください。',
  'qemu.contentNotDisk': '{0}: 「{1}」のコンテンツは「{2}」のため、ディスクとして使用できません。',
  'qemu.notDisk': '「{0}: {1}」はディスクではありません。',
  'qemu.deviceNotOpened': 'ゲストに「{0}」へのアクセスを許可できませんでした: {1}',
  'qemu.mappingUnusable': '{0}: マッピング「{1}」は使用できません: {2}',
  'qemu.pciUnusable': '{0}: {1} は使用できません: {2}',
  'qemu.noSuchNodeDevice': '「{0}」はこのノードに存在しません。',
  'qemu.notFileOrDevice': '「{0}」はファイルでもブロックデバイスでもありません。',
  'qemu.hugepagesNotDivisible':
    'hugepages: {0} MiB はページサイズ {1} MiB の倍数ではありません。memory または hugepages を変更してください。',
  'qemu.notImportable': '{0}: 「{1}」はインポートできるディスクイメージではありません。',
  'qemu.noSuchMember': '「{0}」にディスク「{1}」は含まれていません。',
  'qemu.importFormatAlone': '{0}: import-format は import-from と一緒に指定してください。',
  'qemu.importFormatFixed':
    '{0}: 「{1}」は {2} としてのみ読み取れます。import-format を省略するか、先に内容をファイルにコピーしてください。',
  'qemu.importFlatSnapshot':
    '「{0}」には、スナップショットファイル「{1}」にある新しいデータが含まれていません。最新のデータが必要な場合は、VMware でスナップショットを削除してから、ディスクのコピーとインポートをやり直してください',
  'qemu.importDeviceInUse':
    '「{0}」はこのノードで使用中のため、コピーの整合性が取れない可能性があります。書き込みがある場合は、アンマウントしてからインポートし直してください',
  'qemu.volumeNamedDifferently':
    'ボリューム「{0}」は存在しません。このストレージにある VM {1} のボリューム: {2}',
  'qemu.uefiController':
    'UEFI ファームウェアには SCSI コントローラ「{0}」のドライバがないため、{1} からは起動できません。「scsihw」を virtio-scsi-single にするか、ディスクを SATA に接続してください',
  'qemu.importFileMissing': '{0}: ファイル「{1}」は存在しません。',
  'qemu.notKilled':
    'VM {1} の QEMU プロセス {0} を強制終了できません。ストレージが応答しているか確認してください。',
  'qemu.connectionEnded': '{0} を待っている間に QEMU との接続が切れました: ゲストは停止しています。',
  'qemu.noSuchDisk': 'ディスク「{0}」は存在しません。',
  'qemu.shutdownFailed': 'シャットダウンできませんでした: {0}',
  'qemu.shutdownTimeout':
    'ゲストは {0} 秒以内にシャットダウンしませんでした。強制停止するか、コンソールを確認してください。',
  'qemu.volumeOffline': '{0} を使用できません: {1}',
  'qemu.volumeUnusable': '{0}: {1} ボリュームを復元するか、設定から「{2}」を削除してください。',
  'qemu.notRun': '{0} を実行できませんでした: {1}',
  'qemu.cloudInitTooLarge':
    'cloud-init のファイルが大きすぎます: 合計 {0} バイト、上限は 3 MiB です。cicustom のスニペットを小さくしてください。',
  'qemu.secondCloudInit':
    '{0}: cloud-init ドライブはすでに「{1}」にあります。ゲストに設定できるのは 1 つだけです。',
  'qemu.cloudInitNotWritten': 'cloud-init イメージ「{0}」を書き込めませんでした: {1}',
  'qemu.noCloudInitDrive':
    'VM {0} に cloud-init ドライブがありません。追加してください (例: ide2=local:cloudinit)',
  'qemu.noVolume': '「{0}」にボリュームがありません。',
  'qemu.snippetMissing': 'cicustom: スニペット「{0}」({1}) は存在しません。',
  'qemu.guestPanicked':
    'ゲストの OS がクラッシュしました (カーネルパニック)。コンソールを確認してからリセットしてください。',
  'qemu.internalError':
    '内部エラーのため、QEMU がゲストを一時停止しました。ノードにあるゲストのログを確認してから、リセットまたは強制停止してください。',
  'qemu.watchdogExpired':
    'ゲストのウォッチドッグが作動し、一時停止しました。コンソールを確認してから、再開またはリセットしてください。',
  'qemu.silentFrozen':
    'QEMU が応答しません: プロセス {0} は凍結されています。ノードがクラスタと通信できない間、HA はゲストを凍結します。プロセスを手動で再開せず、ha-manager status を確認してください。',
  'qemu.silentHalted':
    'QEMU が応答しません: プロセス {0} がシグナルまたはデバッガで停止されています。ノードで kill -CONT {1} を実行して続行するか、ゲストを強制停止してください。',
  'qemu.silentWaiting':
    'QEMU が応答しません: プロセス {0} がノードのディスクまたはほかのデバイスを待っています。ストレージが応答しているか確認するか、ゲストを強制停止してください。',
  'qemu.silentBusy':
    'QEMU が応答しません: プロセス {0} がビジー状態かハングしています。ノードの負荷とゲストのログを確認するか、ゲストを強制停止してください。',
  'qemu.runsSilently': 'VM {0} は実行中ですが、{1}',
  'qemu.noHugepagesOfSize':
    'hugepages: このノードの CPU またはカーネルは {0} MiB のヒュージページに対応していません。',
  'qemu.diskNoSpace':
    'ディスク {0}: 空き容量がありません{1}。ゲストは一時停止中で、データは失われていません。空き容量を増やすと自動的に再開します。',
  'qemu.diskStorageLost': '{0} に失敗しました ({1})。ストレージ「{2}」が利用できません。',
  'qemu.diskFails': '{0} に失敗しました ({1})',
  'qemu.diskPaused':
    'ディスク {0}: {1}。ゲストは一時停止中で、データは失われていません。ストレージを修復してからゲストを再開してください。',
  'qemu.diskReported':
    'ディスク {0}: {1}。エラーはゲストに通知され、ファイルシステムが読み取り専用になっている可能性があります。ストレージを修復してからゲストをリセットしてください。',
  'qemu.onStorage': ' (ストレージ「{0}」)',
  'qemu.onStorageWithSpace': ' (ストレージ「{0}」、{2} 中 {1} 空き)',
  'qemu.afterCrash':
    'ゲストはもう一度起動できます。メモリ不足の可能性があるため、ノードのカーネルログを確認してください。HA も、ほかのノードに引き継がれたゲストや、クォーラムの喪失時に凍結できないゲストを強制停止します。',
  'qemu.crashedSaying': 'QEMU が {0} に予期せず終了しました (強制終了またはクラッシュ)。最後の出力: {1}。{2}',
  'qemu.crashed': 'QEMU が {0} に予期せず終了しました (強制終了またはクラッシュ)。{1}',
  'qemu.tpmEnded':
    'tpmstate0: TPM エミュレータ (swtpm) が終了しました。ゲストの TPM は動作せず、次のリセットでゲストが停止します。ゲストを停止してから起動してください。TPM ステートは保持されています。',
  'qemu.tpmExportEnded':
    'tpmstate0: TPM ステートの FUSE エクスポートが終了したため、TPM は変更を保存できません。ゲストを停止してから起動してください。TPM ステートは保持されています。',
  'qemu.tpmServerEnded':
    'tpmstate0: TPM ステートを提供するプロセスが終了し、再起動できません。ゲストが応答しなくなるおそれがあります: {0}。ストレージを確認してください。ゲストが回復しない場合は、停止してから起動してください。',
  'qemu.tpmServerWaits':
    'tpmstate0: TPM ステートを提供するプロセスが終了しました。ゲストが応答しなくなるおそれがあります。このゲストで実行中のタスクが終わると、プロセスは再起動されます。タスクが進まない場合は停止してください。',
  'qemu.virtiofsEnded':
    '{0}: ファイルサーバ (virtiofsd) が終了しました。ゲストはこのディレクトリにアクセスできません。ゲストを停止してから起動してください。',
  'qemu.endedAtOnce': 'QEMU がすぐに終了しました',
  'qemu.stillBusy': 'VM {0} を待っています。QEMU が {1} 秒間ビジー状態です。ストレージが遅い可能性があります',
  'qemu.stillStarting': 'QEMU がメモリとデバイスを準備しています ({0} 秒経過)',
  'qemu.notResumedElsewhere': 'VM {0} は現在ノード「{1}」に属しています。',
  'qemu.frozenByHa':
    'VM {0} は HA により凍結されています。ノードがクラスタに再接続してから、もう一度実行してください。',
  'qemu.noAnswerAtStart': 'QEMU が {0} 秒以内に応答しませんでした',
  'qemu.startFailed': '起動できませんでした: {0}',
  'qemu.startFailedSaying': '起動できませんでした: {0}: {1}',
  'qemu.imageInUse': '{0}イメージ「{1}」は {2} が使用しています。終了を待つか、停止してください。',
  'qemu.imageNotReadable':
    "{0}QEMU に「{1}」{2}を開く権限がありません。所有者をゲストのユーザーに変更してください: chown {3} '{4}'",
  'qemu.imageMissing': '{0}「{1}」がありません。復元するか、設定からドライブを削除してください。',
  'qemu.imageReadOnly':
    '{0}「{1}」は読み取り専用のファイルシステムにあります。ノードのカーネルログで原因を確認してください。',
  'qemu.imageFormat':
    '{0}「{1}」は {2} イメージではありません: 破損しているか、拡張子が正しくありません。qemu-img info で確認するか、バックアップからリストアしてください。',
  'qemu.imageDamaged':
    '{0}イメージ「{1}」は破損しています。バックアップからリストアするか、コピーを作成して qemu-img check -r all をお試しください。',
  'qemu.argsHidden': '{0}。args の値は伏せてあります。{1} を確認してください。',
  'qemu.explained': '{0} ({1})',
  'qemu.otherProcess': '別のプロセス (別のノードの可能性もあります)',
  'qemu.orFolders': 'またはその上のフォルダ',
  'qemu.ownedBy': ' (所有者 uid {0}、モード {1}) ',
  'qemu.tooFewHugepages':
    'hugepages: ゲストには {1} MiB のページが {0} 個必要ですが、使用できるのは {2} 個だけです。ノードのメモリが使用中か断片化しています。ほかのゲストを停止するか、小さいページを使用するか、起動時にページを予約してください (カーネルオプション hugepages=)',
  'qemu.diskOf': '{0}: ディスク',
  'qemu.deviceUnusable': '「{0}」は使用できません: {1}',
  'qemu.hardwareRefused': 'QEMU がオプション cpu、kvm、machine のいずれかを受け付けません: {0}',
  'qemu.noRenderDevice': 'virtio-gl には GPU が必要ですが、/dev/dri に GPU がありません。',
  'qemu.noVirtiofsd': '「{0}」がありません。Debian パッケージ virtiofsd をインストールしてください。',
  'qemu.helperNotStarted': '{0} が起動しませんでした: {1}',
  'qemu.startsWithEmptyDrive':
    'このノードでは「{2}」を利用できないため、VM {0} はドライブ {1} が空の状態で起動します: {3}',
  'qemu.discStorageInactive': 'ストレージ「{0}」はアクティブではありません。',
};
