/** The files that make a guest with Docker a stack. The image has them, and each change of a stack renews them. */

import { composeFileNames, stackFolder } from '@ryokan/api/schema/images/stack.ts';
import { listContainerIds, stackUnit } from '../../guests/stack/layout.ts';

export type Settings = Record<string, unknown>;

/** Docker's own pools cover 192.168.0.0/16 and most of 172.16.0.0/12. Each of these has 32 networks. */
export const addressPools = [
  '172.27.224.0/19',
  '10.213.224.0/19',
  '192.168.224.0/19',
  '198.18.224.0/19',
] as const;

/** The image has these, so that Docker needs no restart on a node without special settings. */
export const defaultEngineSettings: Settings = {
  'log-driver': 'json-file',
  'log-opts': { 'max-size': '10m', 'max-file': '3' },
  'live-restore': true,
  'default-address-pools': [{ base: addressPools[0], size: 24 }],
};

export const engineSettingsFile = 'etc/docker/daemon.json';
export const settingsText = (settings: Settings): string => `${JSON.stringify(settings, null, 2)}\n`;

/** A boot starts what ran before. It neither pulls nor applies a file that was edited in the guest. */
export const bootFiles = {
  [`etc/systemd/system/${stackUnit}`]: `[Unit]
Description=Services of the Compose project in ${stackFolder}
Wants=docker.service
After=docker.service

[Service]
Type=exec
RemainAfterExit=yes
Environment=HOME=/root
ExecStart=-/usr/local/sbin/stack-services start
ExecStop=-/usr/local/sbin/stack-services stop
TimeoutStopSec=300

[Install]
WantedBy=multi-user.target
`,
  'usr/local/sbin/stack-services': `#!/bin/sh
# Starts or stops the services. If Compose cannot read the project, the containers are handled without their order.
cd ${stackFolder} || exit 0
[ -n "$(ls ${composeFileNames.join(' ')} 2>/dev/null)" ] || exit 0
case $1 in
  start) docker compose up --detach --no-recreate --no-build --pull never || ${listContainerIds} | xargs -r docker start ;;
  stop) docker compose stop; ${listContainerIds} | xargs -r docker stop ;;
esac
`,
};
