/** Runs on each page of the manual (scripts/manual/render.ts): operates the search box. */
import { loadIndex, type Match, type Section, search } from './search.ts';

const maxResults = 20;
/** The index is next to this script, whether a node or another web server has the manual. */
const folder = new URL('.', (document.currentScript as HTMLScriptElement).src).href;

function resultItem({ url, title, excerpt }: Match): HTMLElement {
  const item = document.createElement('li');
  item.append(
    Object.assign(document.createElement('a'), { href: url, textContent: title }),
    Object.assign(document.createElement('p'), { textContent: excerpt }),
  );
  return item;
}

function connectSearch(): void {
  const input = document.querySelector<HTMLInputElement>('[role=search] input');
  const status = document.querySelector<HTMLElement>('[role=search] [role=status]');
  const list = document.querySelector('[role=search] ol');
  if (!input || !status || !list) return;
  let index: Promise<Section[]> | undefined;
  const update = async () => {
    try {
      index ??= loadIndex(document.body.lang, folder);
      const matches = search(await index, input.value);
      list.replaceChildren(...matches.slice(0, maxResults).map(resultItem));
      status.textContent = input.value.trim() ? `${status.dataset.found} ${matches.length}` : '';
    } catch {
      // The next keystroke tries again.
      index = undefined;
      status.textContent = status.dataset.failed ?? '';
    }
  };
  input.addEventListener('input', () => void update());
  // The reader may have typed before this script was loaded.
  if (input.value) void update();
}

connectSearch();
