#pragma once

#include "core/state/machine_state.hpp"

/// Internal to core: access tokens.
namespace hive::core {

v1::Outcome apply_create_token(context& on, const v1::CreateToken& command);
v1::Outcome apply_revoke_token(context& on, const v1::RevokeToken& command);
/// Timer token_expiry of the token with this key.
void on_token_expiry(context& on, std::string_view hash);

}  // namespace hive::core
