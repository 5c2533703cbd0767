/** Printed with the login instructions of a new node. It has its own file, so that `ryokan up` loads no notification code. */
export const alertsHint = "Run 'ryokan notification setup' to choose where alerts go.";
