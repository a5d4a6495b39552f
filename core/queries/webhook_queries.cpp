#include "core/queries/queries.hpp"
#include "core/records/record_reader.hpp"
#include "core/validation/text_rules.hpp"

namespace hive::core {

result<v1::ListWebhooksResponse> list_webhooks(const table_reader& tables, const v1::ListWebhooksRequest& request) {
  v1::ListWebhooksResponse response;
  tables.scan(table::webhook, request.name(), [&](std::string_view name, std::string_view value) {
    if (!request.name().empty() && name != request.name()) return false;
    v1::Webhook& webhook = *response.add_webhooks();
    if (!webhook.ParseFromArray(value.data(), static_cast<int>(value.size())))
      throw table_error(errc::data_loss, "a webhook's record cannot be read");
    webhook.clear_secret();
    return true;
  });
  if (response.webhooks().empty() && !request.name().empty())
    return error{errc::not_found, "there is no webhook " + in_quotes(request.name()), "name"};
  return response;
}

}  // namespace hive::core
