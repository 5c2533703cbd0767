/** The type and the helper that the lists of page scenarios share. */
import type { Page } from 'playwright-core';

export interface PageScenario {
  readonly name: string;
  /** URL path. Assumes a node `pve1` with guests 100 (running), 101 and 105. */
  readonly path: string;
  readonly loggedOut?: true;
  /**
   * True if the scenario runs only against the mock server, for example because it needs a guest with a full
   * operating system.
   */
  readonly mockOnly?: true;
  /** True if `act` opens part of the app frame, which stays open after navigating to another page. */
  readonly persistsAcrossPages?: true;
  readonly act?: (page: Page) => Promise<void>;
  /** Additional steps needed to reach the same view on a phone. */
  readonly actOnPhone?: (page: Page) => Promise<void>;
}

export const settle = (page: Page) => page.waitForTimeout(500);

/** Presses the primary button of the open dialog. */
export const submitDialog = (page: Page) => page.locator('.pf-v6-c-modal-box__footer button').first().click();

/** Selects a type in the open storage wizard and continues to its location. */
export async function chooseStorageType(page: Page, type: string): Promise<void> {
  await page.locator(`#storage-type-${type}`).check();
  await submitDialog(page);
}
