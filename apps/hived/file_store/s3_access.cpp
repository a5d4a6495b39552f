#include "apps/hived/file_store/s3_access.hpp"

#include <initializer_list>
#include <string>
#include <utility>

#include "apps/hived/outgoing/trust.hpp"
#include "base/environment.hpp"
#include "base/text.hpp"

namespace hive::apps {
namespace {

constexpr const char* default_s3_region = "us-east-1";

error bad_setting(const std::string& name, const std::string& why) {
  return {errc::invalid_argument, name + " " + why, name};
}

std::string without_last_slashes(std::string text) {
  while (text.ends_with('/')) text.pop_back();
  return text;
}

/// A value, and the setting or variable that it came from.
struct chosen_value {
  std::string text;
  std::string name;
};

/// The standard AWS_* environment variables.
class aws_variables {
 public:
  /// Settings that are complete in themselves must not be changed by variables that are meant for other programs.
  explicit aws_variables(const config::node_config& settings)
      : is_ignored_(!settings.files.s3_endpoint.empty() && !settings.files.s3_keys_file.empty()) {}

  /// Without blanks around it, because a Kubernetes Secret often ends with a newline.
  [[nodiscard]] std::string get(const char* name) const {
    return is_ignored_ ? std::string{} : std::string{trim(variable_text(name))};
  }

  /// The setting, or else the first variable that is not empty.
  [[nodiscard]] chosen_value choose(chosen_value setting, std::initializer_list<const char*> names) const {
    for (const char* const name : names) {
      if (setting.text.empty() && !get(name).empty()) setting = {get(name), name};
    }
    return setting;
  }

  /// `standard` is the default, or empty if there is none.
  [[nodiscard]] result<std::string> choose_url(chosen_value url, const char* name, const std::string& standard,
                                               const std::string& use) const {
    const bool has_variables = to_lower(get("AWS_IGNORE_CONFIGURED_ENDPOINT_URLS")) != "true";
    if (has_variables) url = choose(std::move(url), {name, "AWS_ENDPOINT_URL"});
    if (url.text.empty()) url.text = standard;
    if (url.text.empty()) return bad_setting(url.name, "must be set for " + use);
    if (!url.text.starts_with("http://") && !url.text.starts_with("https://"))
      return bad_setting(url.name, "must begin with http:// or https://");
    return url.text;
  }

 private:
  bool is_ignored_;
};

result<std::unique_ptr<s3_credentials>> open_key_variables(const aws_variables& variables) {
  for (const char* const name : {"AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY"}) {
    if (!is_credential_text(variables.get(name)))
      return bad_setting(name, "must be set to a key, which has only printable ASCII characters and no spaces");
  }
  const std::string token = variables.get("AWS_SESSION_TOKEN");
  if (!token.empty() && !is_credential_text(token))
    return bad_setting("AWS_SESSION_TOKEN", "must have only printable ASCII characters and no spaces");
  return make_fixed_credentials({variables.get("AWS_ACCESS_KEY_ID"), variables.get("AWS_SECRET_ACCESS_KEY"), token},
                                "AWS_ACCESS_KEY_ID");
}

/// Our own settings come first. Among the variables, keys come before web identity, as in the AWS SDKs.
result<std::unique_ptr<s3_credentials>> open_credentials(const config::node_config& settings,
                                                         const aws_variables& variables, bool needs_keys,
                                                         const std::string& standard_sts) {
  const auto& files = settings.files;
  const bool has_identity_settings =
      !files.s3_web_identity_token_file.empty() || !files.s3_role_arn.empty() || !files.s3_sts_endpoint.empty();
  if (!files.s3_keys_file.empty() && has_identity_settings) {
    return bad_setting("files.s3_keys_file",
                       "cannot be combined with files.s3_web_identity_token_file, s3_role_arn or s3_sts_endpoint");
  }
  if (!files.s3_keys_file.empty()) return open_keys_file(files.s3_keys_file);
  if (!has_identity_settings && !variables.get("AWS_ACCESS_KEY_ID").empty()) return open_key_variables(variables);
  const chosen_value token_file = variables.choose(
      {files.s3_web_identity_token_file, "files.s3_web_identity_token_file"}, {"AWS_WEB_IDENTITY_TOKEN_FILE"});
  if (token_file.text.empty() && has_identity_settings)
    return bad_setting(token_file.name, "or AWS_WEB_IDENTITY_TOKEN_FILE must be set for web identity");
  if (token_file.text.empty() && !needs_keys) return std::unique_ptr<s3_credentials>{};
  if (token_file.text.empty()) {
    return bad_setting("files.s3_keys_file",
                       "must be set for an s3:// store, or else AWS_ACCESS_KEY_ID or files.s3_web_identity_token_file");
  }
  const auto url = variables.choose_url({files.s3_sts_endpoint, "files.s3_sts_endpoint"}, "AWS_ENDPOINT_URL_STS",
                                        standard_sts, "web identity, such as https://sts.eu-west-1.amazonaws.com");
  if (!url) return url.failure();
  const std::string session = variables.get("AWS_ROLE_SESSION_NAME");
  return make_web_identity_credentials({*url, token_file.text,
                                        variables.choose({files.s3_role_arn, {}}, {"AWS_ROLE_ARN"}).text,
                                        session.empty() ? "hive" : session});
}

}  // namespace

std::string aws_endpoint(const std::string& service, const std::string& region) {
  const bool is_name = region.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789-") == std::string::npos;
  if (!is_name || split(region, '-').size() < 3) return {};
  return "https://" + service + '.' + region + (region.starts_with("cn-") ? ".amazonaws.com.cn" : ".amazonaws.com");
}

result<s3_access> open_s3_access(const config::node_config& settings, bool is_file_store) {
  const auto& files = settings.files;
  const aws_variables variables{settings};
  const std::string region = variables.choose({files.s3_region, {}}, {"AWS_REGION", "AWS_DEFAULT_REGION"}).text;
  // A store's keys and data go only to an address that the operator has named.
  const std::string standard = is_file_store ? "" : aws_endpoint("s3", region);
  const auto endpoint =
      variables.choose_url({files.s3_endpoint, "files.s3_endpoint"}, "AWS_ENDPOINT_URL_S3", standard, "an s3:// store");
  if (!endpoint) return endpoint.failure();
  // A token that is meant for another server must not go to AWS.
  const std::string standard_sts = *endpoint == standard ? aws_endpoint("sts", region) : "";
  auto credentials = open_credentials(settings, variables, /*needs_keys=*/is_file_store, standard_sts);
  if (!credentials) return credentials.failure();
  const chosen_value ca_file = variables.choose({files.s3_ca_file, "files.s3_ca_file"}, {"AWS_CA_BUNDLE"});
  auto trusted = outgoing::read_trusted_certificates(ca_file.text, ca_file.name);
  if (!trusted) return trusted.failure();
  return s3_access{without_last_slashes(*endpoint),
                   region.empty() ? default_s3_region : region,
                   {*std::move(trusted), files.s3_proxy},
                   *std::move(credentials)};
}

}  // namespace hive::apps
