/** Script to evaluate in a page. Returns the labels of the tables that are too narrow for their columns. */
export const crampedTables = `[...document.querySelectorAll('.ry-table-scroller')]
  .filter(
    (one) =>
      one.scrollWidth > one.clientWidth ||
      [...one.querySelectorAll('thead th:not(.ry-check-cell, :has(.ry-hidden))')].some(
        (head) => head.checkVisibility() && head.textContent !== '' && head.offsetWidth < 40,
      ),
  )
  .map((one) => one.getAttribute('aria-label'))`;
