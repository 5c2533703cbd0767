/** Matches a number and the text that follows it, such as `2.04` and ` GiB`. */
const parts = /([\d.,]*\d)([^\d]*)/g;

/** Renders a formatted value with dimmed units, such as `2.04 GiB`, `14d 6h` or `45%`. */
export function Measure({ text }: { text: string }) {
  const found = [...text.matchAll(parts)];
  if (found.length === 0) return <span className="ry-measure">{text}</span>;
  return (
    <span className="ry-measure">
      {found.map(([, figure, unit], index) => (
        // biome-ignore lint/suspicious/noArrayIndexKey: the parts are identified only by their position
        <span key={index} className="ry-measure-part">
          {figure}
          {unit ? <span className="ry-unit">{unit}</span> : null}
        </span>
      ))}
    </span>
  );
}
