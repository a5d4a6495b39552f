#include <charconv>
#include <sstream>

#include "client/caf_errors.hpp"

namespace hive::detail {

failure failure_of_actor(const caf::actor_system& system, const caf::error& why) {
  if (why.category() == caf::atom("hive")) {
    const error own = to_error(why);
    return failure{own.message, "caf:hive:" + to_string(own.code) + (own.field.empty() ? "" : ":" + own.field)};
  }
  const bool is_text = why.context().match_elements<std::string>();
  return failure{is_text ? why.context().get_as<std::string>(0) : system.render(why),
                 "caf:" + to_string(why.category()) + ":" + std::to_string(why.code())};
}

caf::error error_of_task(const ending& ended) {
  const failure& failed = *ended.failed;
  if (failed.state() != final_state::failed) {
    return make_error(errc::failed_precondition, failed.what(),
                      failed.state() == final_state::canceled ? "task.canceled" : "task.skipped");
  }
  if (ended.handler_message && failed.error_type().starts_with("caf:")) {
    std::istringstream parts{failed.error_type().substr(sizeof "caf")};
    std::string category;
    std::string code;
    std::string field;
    std::getline(std::getline(std::getline(parts, category, ':'), code, ':'), field, '\0');
    for (auto one = errc::invalid_argument; one <= errc::internal; one = errc(static_cast<int>(one) + 1)) {
      if (category == "hive" && code == to_string(one)) return make_error(one, *ended.handler_message, field);
    }
    std::uint8_t number = 0;
    std::from_chars(code.data(), code.data() + code.size(), number);
    if (number != 0) return {number, caf::atom_from_string(category), caf::make_message(*ended.handler_message)};
  }
  return make_error(errc::failed_precondition, failed.what(), "task.failed");
}

}  // namespace hive::detail
