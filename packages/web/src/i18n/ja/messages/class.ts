/** Japanese messages about classes. */
export const classes = {
  'class.accountTaken':
    'アカウント「{0}」はこのクラスの外にすでに存在します。ログイン名を変更するか、ログイン名の接頭辞を設定してください',
  'class.bridgeRequired': '専用ネットワークからのゲストの移動先となるネットワークを指定してください。',
  'class.cannotForward':
    'ポートを転送できるのは、プライベートネットワークと NAT ブリッジだけです。オプションを省略するか、別のネットワークを選択してください。',
  'class.creationKept':
    'プール「{0}」は、ゲスト {1} を作成中のため残しました。そのタスクの終了を待ってから再実行してください',
  'class.endHasPassed': 'クラスの終了日を過ぎているため、メンバーはゲストを起動できません。',
  'class.endBeyondPool':
    'プール「{0}」はその日時より前に終了します。終了日時は管理者が pveum quota set で変更できます。',
  'class.exists':
    "クラス '{0}' はすでに存在します。別の名前を選ぶか、「編集」または 'ryokan class apply' でそのクラスを変更してください。",
  'class.accessEnded': '{0}: {1} を無効にしました',
  'class.accessKept': '{0}: {1} を無効にできませんでした: {2}',
  'class.accountLogin': 'アカウントのパスワードとセッション',
  'class.accountToken': 'API トークン {0}',
  'class.accountFactor': '二要素認証 ({0}、本人のものは再登録できます)',
  'class.accountFactors': '二要素認証',
  'class.factorRequired':
    'このレルムでは二要素認証が必須です。本人のものでない登録を削除するよう、メンバーに依頼してください。',
  'class.accountKey': '保存済みの SSH 鍵 {0} (本人のものは再登録できます)',
  'class.guestPassword': 'ゲスト {0} の古いパスワード',
  'class.guestKeys': 'ゲスト {0} 内の SSH 鍵',
  'class.keysInstalled':
    '保存済みの鍵はすでにゲストにコピーされています。ゲスト内で削除するか、ゲストを初期化してください。',
  'class.guestPermission': '「{0}」のゲスト {1} へのアクセス権',
  'class.permissionUnknown':
    '意図して付与された可能性があります。不要な場合は、ゲストの権限から削除してください。',
  'class.trashPassword': 'ごみ箱の項目「{0}」({1}) の古いパスワード',
  'class.trashUnchanged':
    'ごみ箱の内容は変更できません。項目を削除するか、復元した後にもう一度実行してください。',
  'class.passwordNotManaged': 'クラスからはパスワードを設定できません。ゲスト内で変更してください。',
  'class.passwordAtNextStart':
    '新しいパスワードは、次回の起動時に cloud-init が設定します。VM をシャットダウンしてから起動してください。',
  'class.passwordRemains':
    'スナップショットとバックアップには古いパスワードが残っています。ゲスト内のログインセッションと SSH 鍵は、初期化するまで残ります。',
  'class.foreignAccount':
    'このクラス専用のアカウントではないため、アカウントは変更していません。アカウントのパスワードが漏れた場合は、管理者に連絡してください。',
  'class.formerMember': '「{0}」は元メンバーのため、ゲストは削除のみ可能です。',
  'class.formerOrMember': 'メンバーと former のどちらか一方を指定してください。',
  'class.guestProtected': '{0} {1} は保護されています。先に保護を解除してください。',
  'class.guestsTooLarge':
    'メンバー 1 人あたり {0} が必要ですが、「{1}」の上限は {2} です。ゲストを小さくするか、上限を引き上げてください。',
  'class.imageUnusable':
    'イメージ「{0}」が存在しないか使用できないため、何も削除していません。イメージを元に戻すか、クラスのイメージを変更してください。理由: {1}',
  'class.inRow': '{0} 行目: {1}',
  'class.leftHa':
    'ゲスト {0} は HA と、このゲストを指定していたジョブから外れました。新しいゲストの追加を管理者に依頼してください',
  'class.memberFailed': '{0}: {1}',
  'class.memberKeepsRole':
    '{0} はメンバーから外れましたが、プール「{2}」のロール {1} は残っています。管理者が pveum acl delete で取り消せます',
  'class.memberLeft': '{0} はメンバーから外れました。プール「{1}」のゲストは削除するまで残ります',
  'class.missing': 'クラス「{0}」は存在しません。',
  'class.networkKept':
    'プール「{0}」は、そのネットワークをゲスト {1} が使用しているため残しました。そのゲストの接続を外してから再実行してください',
  'class.noCeiling':
    '「{0}」にアカウントを作成する権限がありません。ryokan class delegate でメンバーを許可するよう管理者に依頼してください。',
  'class.noMember': '「{0}」はクラス「{1}」のメンバーではありません。',
  'class.notReplaceable': '新しいゲストを作成できないため、何も削除していません: {0}',
  'class.optionNotDelegated':
    'オプション「{0}」は委任されていません。ryokan class delegate で許可するよう管理者に依頼してください。',
  'class.otherRealm':
    '名簿から作成できるのはレルム「pve」のアカウントだけで、「{0}」には作成できません。既存のユーザーにはグループを使用してください',
  'class.poolKept':
    'プール「{0}」には、クラスが作成していないものがあるため残しました。それを削除してから再実行するか、オプション other-guests を使用してください',
  'class.preparingAccounts': 'アカウントを準備しています',
  'class.removalChanged': '一覧の表示後にクラスが変更されたため、何も削除していません。やり直してください。',
  'class.rosterErrors': '名簿に {0} 件のエラーがあります。最初のエラー: {1}',
  'class.someFailed':
    '{1} 人中 {0} 人のメンバーで操作に失敗しました。タスクログで原因を確認して解消し、再実行してください。',
  'class.sourceRequired': 'グループと名簿ファイルのどちらか一方を指定してください。',
  'class.templateRenewed': 'クラスは今後、VMID {0} の新しいテンプレートを使用します',
  'class.templateReplaced':
    'ゲスト {0} は、クラスに指定されたテンプレートと VMID が同じ別のゲストです。これを使用するには、ryokan class apply --image で指定し直してください。',
  'class.tooManyMembers':
    '「{0}」のクラスのメンバーは合計 {1} 人までですが、{2} 人になります。元メンバーを削除するか、上限の引き上げを管理者に依頼してください。',
};
