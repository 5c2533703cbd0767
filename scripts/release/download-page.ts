/** Renders the start page of a release folder. */
import { marked } from 'marked';
import { isoName } from '../iso/iso.ts';
import { keyringName, keyringPath } from '../package/repository.ts';
import {
  aptFolder,
  billName,
  checksumsName,
  manualFolder,
  signatureName,
  sourceCodeFolder,
  sourceCodeListName,
  sourceName,
} from './layout.ts';

export const downloadPageNames = { en: 'index.html', ja: 'index.ja.html' } as const;

interface Facts {
  readonly baseUrl: string;
  /** Newest first. */
  readonly versions: readonly string[];
  readonly fingerprint: string;
}

const texts = {
  en: {
    title: 'Download Ryokan',
    intro: `KVM virtual machines and LXC containers on Debian 13 (x86_64). Read the [manual](${manualFolder}/index.html),
[what has changed](${manualFolder}/CHANGELOG.html) and
[what has been tested](${manualFolder}/support.html). [日本語](${downloadPageNames.ja})`,
    iso: 'Install on an empty machine',
    isoSteps: `Download these files and check them. Then follow the [installation guide](${manualFolder}/installer.html).
The node gets its updates from this site.`,
    key: 'The last line must end with `OK`, and `gpgv` (from the package of that name) must print this fingerprint:',
    debian: 'Install on Debian 13',
    versions: 'All versions',
    licenses: `The software bill of materials (\`${billName}\`, CycloneDX) lists each component with its license, or with the file that states it.
To download the source code of the Debian packages on an ISO, save its \`${sourceCodeListName}\` and run:`,
  },
  ja: {
    title: 'Ryokan のダウンロード',
    intro: `Debian 13 (x86_64) で KVM 仮想マシンと LXC コンテナを実行します。[マニュアル](${manualFolder}/index.ja.html)、[変更履歴](${manualFolder}/CHANGELOG.ja.html)、[検証状況](${manualFolder}/support.ja.html)をお読みください。[English](${downloadPageNames.en})`,
    iso: '空のマシンにインストール',
    isoSteps: `次のファイルをダウンロードして検証し、[インストール手順](${manualFolder}/installer.ja.html)に従ってください。ノードはこのサイトからアップデートを取得します。`,
    key: '最後の行が `OK` (日本語環境では「完了」) で終わり、`gpgv` (同名のパッケージに含まれます) が次のフィンガープリントを表示することを確認してください:',
    debian: 'Debian 13 にインストール',
    versions: 'すべてのバージョン',
    licenses: `ソフトウェア部品表 (\`${billName}\`、CycloneDX 形式) に、各コンポーネントと、そのライセンスまたはライセンスが書かれたファイルを記載しています。ISO に含まれる Debian パッケージのソースコードを取得するには、そのバージョンの \`${sourceCodeListName}\` を保存して次のコマンドを実行します:`,
  },
};

/** Some object stores read a plus sign in a path as a space. Without `download`, a browser may only display the file. */
const fileLink = (...path: string[]) =>
  `<a href="${path.map(encodeURIComponent).join('/')}" download><code>${path.at(-1)}</code></a>`;
const codeBlock = (...lines: string[]) => ['```', ...lines, '```'].join('\n');
const list = (items: readonly string[]) => items.map((item) => `- ${item}`).join('\n');
const downloadsOf = (version: string) =>
  [isoName(version), checksumsName, signatureName].map((name) => fileLink(version, name));

export function downloadPage(
  language: keyof typeof texts,
  { baseUrl, versions, fingerprint }: Facts,
): string {
  const text = texts[language];
  const blocks = [
    `# ${text.title}`,
    text.intro,
    `## ${text.iso}`,
    text.isoSteps,
    list([...downloadsOf(versions[0] ?? ''), fileLink(aptFolder, keyringName)]),
    codeBlock(
      `gpgv --keyring ./${keyringName} ${signatureName} ${checksumsName} &&`,
      `  grep '\\.iso$' ${checksumsName} | sha256sum --check`,
    ),
    `${text.key} \`${fingerprint}\``,
    `## ${text.debian}`,
    codeBlock(
      `sudo wget -O ${keyringPath} \\`,
      `  ${baseUrl}${aptFolder}/${keyringName}`,
      `sudo wget -O /etc/apt/sources.list.d/${sourceName} \\`,
      `  ${baseUrl}${aptFolder}/${sourceName}`,
      'sudo apt update',
      'sudo apt install ryokan ryokan-archive-keyring',
    ),
    `## ${text.versions}`,
    list(
      versions.map((version) =>
        [...downloadsOf(version), fileLink(version, billName), fileLink(version, sourceCodeListName)].join(
          ' · ',
        ),
      ),
    ),
    text.licenses,
    codeBlock(
      `sed 's/.* //; s/+/%2B/g' ${sourceCodeListName} |`,
      `  wget --continue --base=${baseUrl}${sourceCodeFolder}/ --input-file=-`,
      `sha256sum --check ${sourceCodeListName}`,
    ),
  ];
  return `<!doctype html>
<html lang="${language}">
<head>
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<meta name="color-scheme" content="light dark">
<title>${text.title}</title>
<link rel="icon" href="favicon.svg" type="image/svg+xml">
<style>
body { max-width: 56rem; margin: 2rem auto; padding: 0 1rem; font: 1rem/1.6 system-ui, sans-serif; overflow-wrap: anywhere }
pre { padding: 0.75rem; background: #8882; white-space: pre-wrap }
</style>
</head>
<body>
<main>
${marked.parse(blocks.join('\n\n'), { async: false })}</main>
</body>
</html>
`;
}
