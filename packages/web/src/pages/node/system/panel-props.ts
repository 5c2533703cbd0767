/** The props of every panel of a node's system page. */

export interface SystemPanelProps {
  readonly node: string;
  readonly mayEdit: boolean;
}
