/** Japanese messages that explain whether KVM is used and why. */
export const kvm = {
  'kvm.works': 'テスト用ゲストは {0} で {1} ミリ秒で 64 ビットモードに到達しました',
  'kvm.noDevice':
    '{0} がありません。ファームウェアで仮想化支援機能 (VT-x、AMD-V) を有効にし、モジュール kvm_intel または kvm_amd を読み込んでください。仮想マシンの場合は、ネストした仮想化を有効にしてください。',
  'kvm.hangs': 'KVM で起動したテスト用ゲストがカーネル内で停止し、終了できません',
  'kvm.notPrepared': 'テスト用ゲストを準備できませんでした: {0}',
  'kvm.noQemu': '{0} を実行できませんでした ({1})。パッケージ qemu-system-x86 をインストールしてください。',
  'kvm.noLongMode': 'KVM で使用できるプロセッサに 64 ビットモードがありません',
  'kvm.noPermission':
    'ゲストのユーザー (UID {0}) に {1} を開く権限がありません。デバイスを所有するグループに追加してください。',
  'kvm.tooSlow':
    'テスト用ゲストが {0} で {1} 秒以内に 64 ビットモードに到達しませんでした。このマシンの {2} では通常のゲストを実行できません。',
  'kvm.noFeatures':
    'このマシンの {0} には、ゲストが既定で使用する CPU 機能 ({1}) がありません。仮想マシンの場合は、CPU タイプを host にしてください。',
  'kvm.failed': 'QEMU は {0} でテスト用ゲストを実行できませんでした: {1}',
  'kvm.setting': 'ノードの設定 accelerator が {0} です',
  'kvm.testRuns': 'セルフテストを実行中です',
  'kvm.testFailed': 'セルフテストに失敗しました: {0}',
};
