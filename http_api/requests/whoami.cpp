#include <nlohmann/json.hpp>

#include "http_api/requests/extra_routes.hpp"
#include "wire/schema/access.hpp"

namespace hive::gateway {

void add_whoami(api& to) {
  to.add(
      "GET /whoami",
      [](const api_call& call) {
        auto allowed = nlohmann::ordered_json::array();
        for (const auto& one : schema::operations()) {
          if (!one.rules.http().empty() && schema::authorize(call.who, one)) allowed.push_back(one.name);
        }
        nlohmann::ordered_json answer{{"name", call.who.subject()}, {"operations", std::move(allowed)}};
        if (call.who.has_scope()) {
          answer["task_types"] = call.who.task_types;
          answer["queues"] = call.who.queues;
        }
        answer_json(call.exchange, answer);
      },
      scopes::kept, "Ping");
}

}  // namespace hive::gateway
