#include "core/rerun/kept_approvals.hpp"

#include <string>

#include "core/records/record_reader.hpp"
#include "core/rerun/nested_work.hpp"
#include "core/validation/approvers.hpp"
#include "core/validation/text_rules.hpp"

namespace hive::core {

std::optional<error> check_may_keep(const v1::PlanDocuments& documents, const v1::PlannedStep& planned,
                                    std::string_view caller) {
  std::optional<error> refusal;
  const auto is_refused = [&](const v1::PlannedStep& one) {
    refusal = check_approver(one.step().wait().approvers(), caller);
    return refusal.has_value();
  };
  step_search{documents, is_refused}.finds_in(planned);
  if (!refusal) return std::nullopt;
  return error{refusal->code,
               "cannot keep the approval of step " + in_quotes(planned.step().name()) + ": " + refusal->message +
                   "; rerun without keeping approvals to ask again",
               "keep_approvals"};
}

std::optional<v1::StepAnswer> kept_answer(const table_reader& tables, task_id earlier, std::string_view caller) {
  const auto given = views::read_record<v1::TaskResult>(tables, table::task_result, key{}.u64(earlier.value));
  if (!given) return std::nullopt;
  v1::StepAnswer answer;
  answer.set_is_approved(true);
  answer.set_result(given->payload());
  answer.set_text("approval of " + hive::to_string(earlier) + " kept" +
                  (caller.empty() ? "" : " by " + std::string{caller}));
  return answer;
}

}  // namespace hive::core
