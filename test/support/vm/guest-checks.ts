/** Screen and network checks for real guests, shared by the browser, CLI and REST end-to-end tests. */
import { expect } from 'vitest';
import { guestPicture } from '../browser/browser.ts';
import { debianLoginPrompt } from '../images/debian-image.ts';
import type { ApiSession } from '../node/api-session.ts';
import type { TestNode } from '../node/node.ts';
import { waitFor } from '../node/wait.ts';
import { openTerminal } from './console-client.ts';
import { countColors, type Picture } from './png.ts';

/**
 * Waits until QEMU's screendump shows the installer menu. Its background is a photograph, which has far more
 * colors than a text screen.
 */
export async function waitForInstallerMenu(node: TestNode, vmid: number, keepAs?: string): Promise<Picture> {
  return waitFor(
    async () => {
      const picture = await guestPicture(node.guestSocket(vmid, 'qmp'), keepAs);
      return countColors(picture) > 1000 ? picture : undefined;
    },
    { timeout: 60, every: 500, what: `the installer's menu on the screen of VM ${vmid}` },
  );
}

/** Logs in on the serial console through the API and returns the guest's IPv4 address. */
export async function serialLogin(
  session: ApiSession,
  node: TestNode,
  vmid: number,
  login: { readonly user: string; readonly password: string },
): Promise<string> {
  const terminal = await openTerminal(session, `${node.path}/qemu/${vmid}`);
  try {
    await terminal.waitForOutput(debianLoginPrompt, 240);
    await terminal.runCommand(login.user, /Password:/);
    await terminal.runCommand(login.password, /# $/, 60);
    // The quotes split the end marker, so that the echoed command does not match the pattern.
    const shown = await terminal.runCommand(
      'until ip -4 -o address show scope global | grep inet; do sleep 1; done; echo en""d',
      /inet [\d.]+\/\d+[\s\S]*\bend\b/,
      60,
    );
    return /inet ([\d.]+)\//.exec(shown)?.[1] ?? '';
  } finally {
    terminal.close();
  }
}

/** Asserts that `address` is an IPv4 address that responds to a ping from the node's network. */
export async function expectReachable(node: TestNode, address: string): Promise<void> {
  expect(address).toMatch(/^\d+\.\d+\.\d+\.\d+$/);
  expect(await node.namespace.pings(address), `ping of ${address} from the node`).toBe(true);
}
