import { promises, checkMethods, NEEDS_UNITS } from "../base/arguments.js";
import type { DurationText } from "../base/duration.js";
import { APP, type AppSender } from "../base/target.js";
import type { Client, PlanOptions } from "../client/client.js";
import type { PlanHandle } from "../client/handle.js";
import { PlanBuilder } from "../client/plan.js";
import { withFileNames } from "../files/names.js";

export type AppPlanFields = ConstructorParameters<typeof PlanBuilder>[1];

/** What `app.plan` returns: a {@link PlanBuilder} that has the app's edition, and can submit itself. */
export class AppPlan extends PlanBuilder<DurationText> {
  /** @hidden */
  readonly [APP]: AppSender<Client>;

  constructor(app: AppSender<Client>, name: string, fields: AppPlanFields) {
    const strict = fields?.strict ?? true;
    const flags: AppPlanFields = { has_guarded_steps: true, has_hermetic_cache: true };
    if ((app.edition ?? 2027) >= 2028 && fields?.has_hermetic_cache !== false) flags.has_guarded_inputs = true;
    super(name, { ...(strict && flags), ...fields, strict });
    this[APP] = app;
  }

  /** @hidden */
  get [NEEDS_UNITS](): boolean {
    return true;
  }

  /** Starts the plan with the app's client. */
  async submit(options?: PlanOptions): Promise<PlanHandle> {
    return this[APP].client().submitPlan(this, withFileNames(options));
  }
}

checkMethods("builder", AppPlan, { submit: promises("options") });
