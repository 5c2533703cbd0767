import { useNavigate } from 'react-router';
import { forgetUnsavedInput } from '../forms/core/unsaved-input.ts';

/**
 * Returns the action of a page's Cancel button. It goes back, or to the home page if the page was opened directly,
 * because the previous entry of the history then belongs to another site.
 */
export function useLeave(): () => void {
  const navigate = useNavigate();
  return () => {
    forgetUnsavedInput();
    // The router numbers the entries that it has added.
    void (history.state?.idx > 0 ? navigate(-1) : navigate('/', { replace: true }));
  };
}
