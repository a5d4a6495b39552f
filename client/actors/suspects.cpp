// Remembers the tasks that may have killed a worker actor, for that actor's successor.
#include "client/app/app_state.hpp"
#include "client/caf_serving.hpp"

namespace hive::detail {

void set_suspect(app_state& state, const std::string& id, bool is_suspected) {
  constexpr std::size_t suspects_max = 10'000;  // some never come back, because they have failed or run elsewhere
  const std::lock_guard lock{state.suspects_mutex};
  state.suspects.erase(id);
  if (state.suspects.size() == suspects_max && is_suspected) state.suspects.erase(state.suspects.begin());
  if (is_suspected) state.suspects.insert(id);
}

bool is_suspect(app_state& state, const std::string& id) {
  const std::lock_guard lock{state.suspects_mutex};
  return state.suspects.contains(id);
}

}  // namespace hive::detail
