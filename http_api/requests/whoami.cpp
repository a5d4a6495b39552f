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
          if (!one.rules.http().empty() && schema::authorize(call.who.roles, one)) allowed.push_back(one.name);
        }
        answer_json(call.exchange,
                    nlohmann::ordered_json{{"name", call.who.subject()}, {"operations", std::move(allowed)}});
      },
      "Ping");
}

}  // namespace hive::gateway
