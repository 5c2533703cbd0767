/** Script to evaluate in a page. Returns the labels of the tables that are too narrow for their columns. */
export const crampedTables = `[...document.querySelectorAll('.ry-table-scroller')]
  .filter(
    (table) =>
      table.scrollWidth > table.clientWidth ||
      [...table.querySelectorAll('thead th:not(.ry-check-cell, :has(.ry-hidden))')].some(
        (head) => head.checkVisibility() && head.textContent !== '' && head.offsetWidth < 40,
      ),
  )
  .map((table) => table.getAttribute('aria-label'))`;
