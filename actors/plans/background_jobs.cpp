#include "actors/plans/background_jobs.hpp"

#include <memory>
#include <utility>

#include "actors/front/front_actor.hpp"
#include "actors/front/ledger_facade.hpp"
#include "actors/plans/plan_supervisor.hpp"

namespace hive {
namespace {

using job_actor = caf::typed_actor<caf::replies_to<caf::ok_atom>::with<caf::ok_atom>>;

job_actor::behavior_type run_one_job(job_actor::pointer self, std::function<void()> work) {
  return {guarded(self, [self, work = std::move(work)](caf::ok_atom done) -> caf::result<caf::ok_atom> {
    self->quit();
    work();
    return done;
  })};
}

}  // namespace

void background_jobs::add(plan_supervisor_state& state, job added) {
  waiting_.push_back(std::move(added));
  start_next(state);
}

void background_jobs::start_next(plan_supervisor_state& state) {
  while (running_ < running_max && !waiting_.empty()) {
    job next = std::move(waiting_.front());
    waiting_.pop_front();
    if (state.context->is_stopping) {
      next.then(make_error(node_is_stopping()));
      continue;
    }
    const auto runner = state.self->spawn<caf::detached>(run_one_job, std::move(next.work));
    ++running_;
    const auto end = [this, &state, then = std::move(next.then)](caf::error failure) {
      --running_;
      start_next(state);
      attempt_to(state.name, [&] { then(std::move(failure)); });
    };
    state.self->request(runner, caf::infinite, caf::ok_atom::value)
        .then([end](caf::ok_atom) { end({}); }, [end](caf::error& failure) { end(std::move(failure)); });
  }
}

}  // namespace hive
