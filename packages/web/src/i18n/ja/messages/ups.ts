/** Japanese messages about the UPS. */
export const ups = {
  'ups.critical': 'UPS「{0}」がシャットダウンの条件に達しました。',
  'ups.manualRemedy':
    '電源を復旧するか、「ryokan cluster shutdown」を実行してください。自動シャットダウンは無効です。',
  'ups.noData':
    'NUT サーバから状態を取得できません ({0})。ドライバ、アクセス許可の設定、UPS との接続を確認してください。',
  'ups.noResponse': 'NUT サーバから完全な応答がありませんでした。',
  'ups.onBattery': 'UPS「{0}」はバッテリ運転中です。',
  'ups.outageRemedy':
    '電源を復旧してください。すべての UPS の残り運転時間が不足すると、自動的にシャットダウンを開始します。',
  'ups.shortRuntime':
    'UPS「{0}」の運転時間は、満充電でもシャットダウンに必要な {1} 秒以下です。短い停電でもシャットダウンが始まります。',
  'ups.shortRuntimeRemedy':
    '負荷を減らすか、バッテリを交換するか、ノードのオプション「ups」の「timeout」と「reserve」を短くしてください。',
  'ups.unknownName': 'NUT サーバにこの名前の UPS はありません。名前はサーバ上の「upsc -l」で確認できます。',
  'ups.unprotected': 'UPS「{0}」は過負荷、バイパス運転、または出力停止の状態です。',
  'ups.unprotectedRemedy': 'UPS の表示を確認し、必要に応じて負荷を減らしてください。',
  'ups.unreadable': 'UPS「{0}」の状態を取得できません。',
  'ups.unreadableRemedy':
    'NUT サーバとノードのオプション「ups」を確認してください。復旧するまで、新たな停電は検出できません。',
  'ups.wornOut': 'UPS「{0}」のバッテリが劣化しています。',
  'ups.wornOutRemedy': 'バッテリを交換し、UPS のセルフテストを実行してください。',
};
