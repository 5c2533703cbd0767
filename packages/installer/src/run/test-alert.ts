/** Sends the test message of the alert setup from the live system, which has no node. */
import { MemoryStore } from '@ryokan/server/config-store/memory-store.ts';
import { type AlertAnswers, targetOptions } from '@ryokan/server/notifications/alerts/target-options.ts';
import { requireSection } from '@ryokan/server/notifications/config.ts';
import { createSection } from '@ryokan/server/notifications/edit.ts';
import { sendEvent, testEvent } from '@ryokan/server/notifications/send.ts';

export async function sendTestAlert(answers: AlertAnswers, node: string): Promise<void> {
  const store = new MemoryStore();
  const { type, name, values } = targetOptions(answers);
  await createSection(store, type, name, values, { author: 'installer', reach: 'any' });
  await sendEvent(store, requireSection(store, type, name), testEvent(name, node));
}
