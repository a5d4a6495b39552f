#include "apps/executor/withheld_inputs.hpp"

#include <sys/inotify.h>
#include <unistd.h>

#include <cstddef>

namespace hive::executor {

withheld_inputs::withheld_inputs(const run_folder& folder, const std::vector<step_input>& inputs) {
  for (std::size_t i = 0; i < inputs.size(); ++i) {
    if (inputs[i].why_withheld.empty()) continue;
    if (!events_.is_open()) events_ = unique_fd{::inotify_init1(IN_CLOEXEC | IN_NONBLOCK)};
    reasons_[::inotify_add_watch(events_.get(), folder.input(i).c_str(), IN_OPEN)] = inputs[i].why_withheld;
  }
}

std::string withheld_inputs::find_opened() {
  inotify_event event{};
  const bool has_event = events_.is_open() && ::read(events_.get(), &event, sizeof event) > 0;
  return has_event ? reasons_[event.wd] : std::string{};
}

}  // namespace hive::executor
