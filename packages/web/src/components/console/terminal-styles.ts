/**
 * Makes xterm.js work under the content security policy, which forbids inline styles. xterm.js writes its
 * colors to `style` elements and style attributes. This module redirects both kinds of writes to CSSOM APIs.
 * The policy allows those APIs, because only scripts can use them. The `documentOverride` option is not
 * sufficient, because xterm.js still creates its rows and scrollbar through the page's document.
 */
import type { Terminal } from '@xterm/xterm';

const create = Document.prototype.createElement;

/**
 * Creates an invisible substitute for a `style` element. Its text is applied as an adopted style sheet until
 * the element is removed.
 */
function styleElement(): HTMLElement {
  const sheet = new CSSStyleSheet();
  const element: HTMLElement = create.call(document, 'template');
  document.adoptedStyleSheets.push(sheet);
  Object.defineProperty(element, 'textContent', { set: (text: string) => sheet.replaceSync(text) });
  element.remove = () => {
    document.adoptedStyleSheets = document.adoptedStyleSheets.filter((other) => other !== sheet);
    HTMLElement.prototype.remove.call(element);
  };
  return element;
}

/** Opens the terminal and intercepts its `style` elements, all of which xterm.js creates during `open`. */
export function openTerminal(terminal: Terminal, parent: HTMLElement): void {
  const createElement = (name: string) => (name === 'style' ? styleElement() : create.call(document, name));
  Object.defineProperty(document, 'createElement', { value: createElement, configurable: true });
  try {
    terminal.open(parent);
  } finally {
    Reflect.deleteProperty(document, 'createElement');
  }
}

/** xterm.js sets colors outside the palette through the style attribute of text spans. */
HTMLSpanElement.prototype.setAttribute = function (name, value) {
  if (name === 'style') this.style.cssText = value;
  else Element.prototype.setAttribute.call(this, name, value);
};
