/** Japanese messages about the quotas of pools. */
export const quota = {
  'quota.cpus': 'CPU 数',
  'quota.disk': 'ディスク容量 (GiB)',
  'quota.ended':
    'プール「{0}」は終了日時を過ぎているため、ゲストを実行できません。データは残っています。終了日時の変更を管理者に依頼してください。',
  'quota.exceeded':
    'プール「{0}」のクォータを超えます。「{1}」の上限は {2} ですが、この操作には {3} が必要です。使用量を減らすか、上限の引き上げを管理者に依頼してください。',
  'quota.extraStorage': 'バックアップ、アップロード、未接続のボリューム、スナップショットのデータ (GiB)',
  'quota.guests': 'ゲスト数',
  'quota.memberEnded':
    'プール「{0}」は終了日時を過ぎているため、ゲストを実行できません。データは残っています。終了日時はクラスの教員が延長できます。',
  'quota.memberReady': '{0}: プール「{1}」の準備ができました',
  'quota.memory': 'メモリ (MiB)',
  'quota.needsCores':
    'プール「{0}」には CPU 数のクォータがあるため、コンテナにはオプション「cores」が必要です。先に設定してください。',
  'quota.needsSize':
    'プール「{0}」にはディスク容量のクォータがあるため、ボリュームにはサイズが必要です。サイズを制限できるストレージで指定してください。',
  'quota.cachedImage':
    'テンプレート {0} はキャッシュされたイメージのため、ネットワークがなく、メモリも最小限です。「ryokan image list」に表示されるイメージの名前を指定してください。',
  'quota.keysNotSet':
    'CT {0} のログイン設定はテンプレートのままです。{1} の SSH 鍵を追加できるのは、このノード上の非特権コンテナで、権限 VM.Config.Options がある場合だけです',
  'quota.cloneUnfinished':
    '前回作成を始めたクローン {0} が完了していません。タスクの終了を待つか、クローンを削除してください。',
  'quota.notTemplate': 'ゲスト {0} はテンプレートではありません。先にテンプレートに変換してください。',
  'quota.runningCpus': '実行中のゲストの CPU 数',
  'quota.runningMemory': '実行中のゲストのメモリ (MiB)',
  'quota.snapshots': 'スナップショット数',
  'quota.tooDeep': '3 階層目のプールの下にはプールを作成できません。',
  'quota.unknownLimit': '「{0}」はプールの上限の名前ではありません。',
};
