/** Questions before something that cannot be undone, or that could lock the user out. */

export interface Question {
  title: string;
  text: string;
  /** What the answer concerns, as a list below the text. */
  items?: readonly string[];
  /** The label of the button that confirms. */
  yes: string;
  /** The text that the user must type first, which is the name of what is destroyed. */
  typed?: string;
}

class Questions {
  open = $state.raw<(Question & { answer: (yes: boolean) => void }) | null>(null);

  /** Asks, and returns the answer. A newer question answers the older one with no. */
  ask(question: Question): Promise<boolean> {
    this.open?.answer(false);
    return new Promise((resolve) => {
      this.open = {
        ...question,
        answer: (yes) => {
          this.open = null;
          resolve(yes);
        },
      };
    });
  }
}

export const questions = new Questions();
