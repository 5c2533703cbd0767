/** Digits and what stands between them: `2.04`, ` GiB`. */
const parts = /([\d.,]*\d)([^\d]*)/g;

/** A formatted measurement with its units dimmed: `2.04 GiB`, `14d 6h`, `45%`. */
export function Measure({ text }: { text: string }) {
  const found = [...text.matchAll(parts)];
  if (found.length === 0) return <span className="ry-measure">{text}</span>;
  return (
    <span className="ry-measure">
      {found.map(([, figure, unit], index) => (
        // biome-ignore lint/suspicious/noArrayIndexKey: a part is its place
        <span key={index} className="ry-measure-part">
          {figure}
          {unit ? <span className="ry-unit">{unit}</span> : null}
        </span>
      ))}
    </span>
  );
}
