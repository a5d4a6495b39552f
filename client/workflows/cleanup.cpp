// Undo blocks and shields. A replay meets the same results in the same order, and so undoes the same steps.
#include <exception>
#include <stdexcept>
#include <utility>

#include "client/workflows/step_try.hpp"
#include "client/workflows/workflow_attempt.hpp"

namespace hive {
namespace {

class shield_scope {
 public:
  explicit shield_scope(durable::replayer& journal) : journal_(journal) { journal_.enter_shield(); }
  ~shield_scope() { journal_.leave_shield(); }
  shield_scope(const shield_scope&) = delete;
  shield_scope& operator=(const shield_scope&) = delete;

 private:
  durable::replayer& journal_;
};

/// Call it while the block's failure is being handled. Throws that, or else the failure of the last undo that has one.
[[noreturn]] void take_back(detail::workflow_attempt& attempt, const std::vector<detail::bound_step>& steps,
                            const durable::replayer::progress& start) {
  std::exception_ptr thrown = std::current_exception();
  const shield_scope shield{attempt.journal};
  attempt.journal.close_calls(start.call_count, durable::replayer::closing::block, /*has_failed=*/true);
  for (auto step = steps.rbegin(); step != steps.rend(); ++step) {
    try {
      attempt.run_step(*step, start.seen_number);
    } catch (const step_failed&) {
      thrown = std::current_exception();
    }
    attempt.journal.leave_block();
  }
  std::rethrow_exception(thrown);
}

}  // namespace

void undo::push(detail::bound_step step) {
  if (!attempt_.admits_caller()) return;
  if (attempt_.innermost_undo != this)
    throw std::logic_error{"add() was called on the undo of an outer block; use the one that this block has got"};
  detail::retry_of(step);  // a wrong option must show before the block has its effects
  attempt_.journal.enter_block(step.name, step.arguments);
  steps_.push_back(std::move(step));
}

void context::run_undoable(undo& steps, const std::function<void()>& block) {
  if (!attempt_.admits_caller()) return block();
  durable::replayer& journal = attempt_.journal;
  const durable::replayer::progress start = journal.where();
  const undo* const outer = std::exchange(attempt_.innermost_undo, &steps);
  try {
    block();
    // A block that has swallowed the cancel was cut short, and is not done.
    if (journal.where().is_canceled && !start.is_canceled) throw run_canceled{};
    attempt_.checked(journal.close_calls(start.call_count, durable::replayer::closing::block, /*has_failed=*/false));
  } catch (const failure&) {
    attempt_.innermost_undo = outer;
    take_back(attempt_, steps.steps_, start);
  } catch (...) {
    attempt_.innermost_undo = outer;
    if (!steps.steps_.empty()) attempt_.note_bug();  // code that caught the exception would go on without the undo
    throw;
  }
  attempt_.innermost_undo = outer;
  for (std::size_t i = 0; i < steps.steps_.size(); ++i) journal.leave_block();
}

void context::run_shielded(const std::function<void()>& block) {
  if (!attempt_.admits_caller()) return block();
  const shield_scope shield{attempt_.journal};
  block();
}

}  // namespace hive
