#include "core/tokens/token_rules.hpp"

#include <algorithm>
#include <string>

#include "base/role.hpp"
#include "base/task_scope.hpp"
#include "core/queries/queries.hpp"
#include "core/records/record_reader.hpp"
#include "core/validation/text_rules.hpp"

namespace hive::core {
namespace {

/// Names are looked for one by one.
constexpr std::uint64_t tokens_max = 1'000;

struct token_row {
  std::string hash;
  v1::Token record;
};

void for_each_token(const table_reader& tables, const std::function<bool(std::string_view, v1::Token&&)>& visit) {
  tables.scan(table::token, "", [&](std::string_view hash, std::string_view value) {
    return visit(hash, parse_row<v1::Token>(table::token, value));
  });
}

std::optional<token_row> find_by_name(const table_reader& tables, std::string_view name) {
  std::optional<token_row> found;
  for_each_token(tables, [&](std::string_view hash, v1::Token&& record) {
    if (record.name() == name) found = token_row{std::string{hash}, std::move(record)};
    return !found;
  });
  return found;
}

/// A token with a scope has a longer key, so that an older release, which would ignore the scope, never finds it.
std::string scoped_token_key(std::string_view hash) { return std::string{hash} + 's'; }

/// Not set for a token without a scope.
result<v1::TaskScope> scope_of_token(const v1::CreateToken& command) {
  if (!command.has_scope()) return v1::TaskScope{};
  if (command.role() == v1::TOKEN_ROLE_OPERATOR || command.role() == v1::TOKEN_ROLE_ADMIN)
    return invalid("role", "only a reader, submitter or worker can be limited to types and queues");
  return make_scope(command.scope());
}

void emit_token(context& on, event_name name, const v1::Token& token) {
  v1::Event event;
  event.mutable_token()->set_name(std::string{event_text(name)});
  event.mutable_token()->set_token_name(token.name());
  event.mutable_token()->set_role(token.role());
  emit(on, std::move(event));
}

/// A timer's id is a number: the hash stands in its value.
void arm_expiry(context& on, std::int64_t due_unix_ms, std::string_view hash) {
  arm_timer(on, due_unix_ms, timer_kind::token_expiry, read_u64(hash, 0), hash);
}

}  // namespace

v1::Outcome apply_create_token(context& on, const v1::CreateToken& command) {
  if (!is_identity_word(command.name()))
    return refuse(invalid("name", "must be 1 to 63 letters, digits, '-', '_' and '.'"));
  if (command.role() == v1::TOKEN_ROLE_UNSPECIFIED || !v1::TokenRole_IsValid(command.role()))
    return refuse(invalid("role", "must be reader, submitter, worker, operator or admin"));
  if (auto checked = check_duration(command.lifetime_ms(), "lifetime_ms"); !checked) return refuse(checked.failure());
  if (command.secret_hash().size() != token_hash_bytes)
    return refuse(invalid("secret_hash", "must be " + std::to_string(token_hash_bytes) + " bytes long"));
  const auto scope = scope_of_token(command);
  if (!scope) return refuse(scope.failure());
  const bool has_scope = !scope->task_types().empty() || !scope->queues().empty();
  const std::string row = has_scope ? scoped_token_key(command.secret_hash()) : command.secret_hash();
  if (find_by_name(on.tables, command.name()))
    return refuse(errc::already_exists,
                  "the token " + command.name() + " already exists: revoke it, or choose another name", "name");
  if (on.tables.get(table::token, command.secret_hash()) ||
      on.tables.get(table::token, scoped_token_key(command.secret_hash())))
    return refuse(errc::already_exists, "another token has this secret", "secret_hash");
  if (on.tables.size(table::token) >= tokens_max)
    return refuse(errc::resource_exhausted,
                  "there are " + std::to_string(tokens_max) + " tokens already: revoke unused ones first", "name");
  v1::Outcome outcome;
  v1::Token& token = *outcome.mutable_token();
  token.set_name(command.name());
  token.set_role(command.role());
  token.set_created_unix_ms(on.now);
  token.set_created_by(std::string{on.by});
  *token.mutable_task_types() = scope->task_types();
  *token.mutable_queues() = scope->queues();
  if (command.lifetime_ms() > 0) {
    token.set_expires_unix_ms(due_after(on.now, command.lifetime_ms()));
    arm_expiry(on, token.expires_unix_ms(), row);
  }
  put_message(on, table::token, row, token);
  emit_token(on, event_name::token_created, token);
  return outcome;
}

v1::Outcome apply_revoke_token(context& on, const v1::RevokeToken& command) {
  auto found = find_by_name(on.tables, command.name());
  if (!found)
    return refuse(errc::not_found, "there is no token " + in_quotes(command.name()) + ", or it has expired", "name");
  on.tables.erase(table::token, found->hash);
  emit_token(on, event_name::token_revoked, found->record);
  v1::Outcome outcome;
  *outcome.mutable_token() = std::move(found->record);
  return outcome;
}

void on_token_expiry(context& on, std::string_view hash) {
  v1::Token token;
  if (!read_message(on.tables, table::token, hash, token)) return;  // revoked meanwhile
  on.tables.erase(table::token, hash);
  emit_token(on, event_name::token_expired, token);
}

std::optional<v1::Token> find_token(const table_reader& tables, std::string_view secret_hash,
                                    std::int64_t now_unix_ms) {
  if (secret_hash.size() != token_hash_bytes) return std::nullopt;
  auto token = views::read_record<v1::Token>(tables, table::token, secret_hash);
  if (!token) token = views::read_record<v1::Token>(tables, table::token, scoped_token_key(secret_hash));
  // Its timer takes it away; that a cluster without a leader does not get there must not prolong it.
  if (token && token->expires_unix_ms() != 0 && token->expires_unix_ms() <= now_unix_ms) return std::nullopt;
  return token;
}

v1::ListTokensResponse list_tokens(const table_reader& tables) {
  v1::ListTokensResponse response;
  for_each_token(tables, [&](std::string_view, v1::Token&& token) {
    *response.add_tokens() = std::move(token);
    return true;
  });
  std::sort(response.mutable_tokens()->begin(), response.mutable_tokens()->end(),
            [](const v1::Token& left, const v1::Token& right) { return left.name() < right.name(); });
  return response;
}

}  // namespace hive::core
