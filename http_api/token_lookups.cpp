#include "http_api/token_lookups.hpp"

#include "base/wall_clock.hpp"
#include "wire/gate/access/task_token.hpp"

namespace hive::gateway {
namespace {

error task_token_refusal(const std::string& why) { return {errc::permission_denied, "the task token " + why, {}}; }

}  // namespace

result<task_id> verify_task_token(const token_lookups& tables, std::string_view token) {
  const auto bytes = gate::read_task_token(token);
  v1::TaskTokenContent content;
  if (!bytes || !content.ParseFromString(*bytes)) return task_token_refusal("is malformed");
  if (wall_clock_ms() >= content.expires_unix_ms()) return task_token_refusal("has expired");
  const auto key = tables.signing_key();
  if (!key) return key.failure();
  if (!gate::is_signed_with(*key, token)) return task_token_refusal("was not signed by this cluster");
  if (!content.creator_secret_hash().empty()) {
    const auto creator = tables.api_token(content.creator_secret_hash());
    if (!creator && creator.failure().code != errc::permission_denied) return creator.failure();
    if (!creator) return task_token_refusal("has ended, because its creator's token was revoked or has expired");
  }
  const task_id task{content.task_id()};
  const auto created = tables.task_created_unix_ms(task);
  if (!created) return created.failure();
  if (*created && **created != content.task_created_unix_ms())
    return task_token_refusal("is for an earlier task with this id");
  return task;
}

}  // namespace hive::gateway
